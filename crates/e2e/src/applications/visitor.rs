//! What a user asks of each application, and which answers count as success.

use std::time::Duration;

use hyper::StatusCode;
use serde_json::Value;

use super::Application;
use super::browser::{Browser, Page};

/// The password of `admin` in WordPress and MediaWiki.
pub(super) const ADMIN_PASSWORD: &str = "only-for-the-lab";
const INSTALLER_PATIENCE: Duration = Duration::from_secs(300);

/// A user of one application. Errors say what the user saw.
#[derive(Debug, Clone)]
pub struct Visitor {
    application: Application,
    browser: Browser,
    /// What the application wants with each change, against forged requests.
    token: String,
}

impl Visitor {
    /// The first user of a new application. For WordPress, this fills in the installer's form and logs in.
    pub(super) fn first(application: Application, mut browser: Browser) -> Result<Self, String> {
        let token = match application {
            Application::WordPress => {
                install_wordpress(browser.clone())?;
                log_in_to_wordpress(&mut browser)?
            }
            // All anonymous editors have this token.
            Application::MediaWiki => r"+\".to_owned(),
            Application::Django | Application::HikariCp | Application::Mysql2 => String::new(),
        };
        Ok(Self {
            application,
            browser,
            token,
        })
    }

    /// Reads a page, whose status must be 200.
    pub fn read(&self, path: &str) -> Result<String, String> {
        Ok(self.browser.get(path)?.with_status(StatusCode::OK)?.body)
    }

    /// Stores a new number with one request. It succeeds only if the answer confirms that number.
    pub fn write(&self, number: u64) -> Result<(), String> {
        let (text, title) = (number.to_string(), title(number));
        let page = match self.application {
            Application::WordPress => self.browser.post(
                "/index.php?rest_route=/wp/v2/posts",
                &[
                    ("title", &title),
                    ("content", &text),
                    ("status", "publish"),
                    ("_wpnonce", &self.token),
                ],
            ),
            Application::MediaWiki => self.browser.post(
                "/api.php?action=edit&format=json",
                &[("title", &title), ("text", &text), ("token", &self.token)],
            ),
            Application::Django | Application::HikariCp | Application::Mysql2 => {
                self.browser.post("/entries", &[("number", &text)])
            }
        }?;
        match confirms(self.application, &page, number) {
            true => Ok(()),
            false => Err(page.summary()),
        }
    }
}

fn title(number: u64) -> String {
    format!("Entry {number}")
}

/// The status alone proves nothing: WordPress and MediaWiki send some errors with 200.
fn confirms(application: Application, page: &Page, number: u64) -> bool {
    let answer: Value = serde_json::from_str(&page.body).unwrap_or_default();
    page.status.is_success()
        && match application {
            Application::WordPress => {
                answer["status"] == "publish" && answer["title"]["raw"] == title(number)
            }
            Application::MediaWiki => {
                answer["edit"]["result"] == "Success" && answer["edit"]["title"] == title(number)
            }
            Application::Django | Application::HikariCp | Application::Mysql2 => {
                answer["stored"] == number
            }
        }
}

fn install_wordpress(mut browser: Browser) -> Result<(), String> {
    browser.patience = INSTALLER_PATIENCE;
    let form = [
        ("weblog_title", "Lab"),
        ("user_name", "admin"),
        ("admin_password", ADMIN_PASSWORD),
        ("admin_password2", ADMIN_PASSWORD),
        ("admin_email", "admin@lab.invalid"),
        ("blog_public", "0"),
    ];
    let page = browser.post("/wp-admin/install.php?step=2", &form)?;
    // The installer prints a failed statement, and goes on to report success.
    match page.body.contains("<h1>Success!</h1>") && !page.body.contains("wpdberror") {
        true => Ok(()),
        false => Err(page.summary()),
    }
}

/// Returns the token for the REST API, which is valid for at least 12 hours.
fn log_in_to_wordpress(browser: &mut Browser) -> Result<String, String> {
    let page = browser.post(
        "/wp-login.php",
        &[("log", "admin"), ("pwd", ADMIN_PASSWORD)],
    )?;
    browser.keep_cookies(page.with_status(StatusCode::FOUND)?);
    let token = browser.get("/wp-admin/admin-ajax.php?action=rest-nonce")?;
    Ok(token.with_status(StatusCode::OK)?.body)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ok(body: &str) -> Page {
        Page {
            status: StatusCode::OK,
            body: body.to_owned(),
            cookies: [].into(),
        }
    }

    #[test]
    fn an_error_with_status_200_confirms_nothing() {
        let html = ok(
            "<html><title>Error</title><body id=\"error-page\">\n<h1>Error establishing a database connection</h1></body>",
        );
        let json = ok(r#"{"error": {"code": "internal_api_error_DBQueryError"}}"#);
        for application in Application::ALL {
            for page in [&html, &json, &ok("")] {
                assert!(!confirms(application, page, 7), "{application:?}: {page:?}");
            }
        }
        assert_eq!(
            html.summary(),
            "HTTP 200: Error establishing a database connection"
        );
    }

    #[test]
    fn an_answer_confirms_only_its_own_number() {
        for (application, body) in [
            (
                Application::WordPress,
                r#"{"status": "publish", "title": {"raw": "Entry 7"}}"#,
            ),
            (
                Application::MediaWiki,
                r#"{"edit": {"result": "Success", "title": "Entry 7"}}"#,
            ),
            (Application::Django, r#"{"stored": 7}"#),
        ] {
            assert!(confirms(application, &ok(body), 7), "{application:?}");
            assert!(!confirms(application, &ok(body), 8), "{application:?}");
        }
    }
}
