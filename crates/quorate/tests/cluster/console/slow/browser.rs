//! Drives Chromium through its DevTools protocol, over a pipe.

use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use std::process::{ChildStdout, Command, Stdio};

use serde_json::{Value, json};

use crate::cluster::console::{Process, eventually};

pub const CHROMIUM: &str = "/usr/bin/chromium";

pub struct Browser {
    process: Process,
    answers: BufReader<ChildStdout>,
    session: Value,
    next_id: u64,
    /// Uncaught exceptions and violations of the content security policy.
    pub problems: Vec<Value>,
}

impl Browser {
    pub fn start(profile: &Path) -> Self {
        Self::start_in(None, profile)
    }

    /// In the network namespace of a process, such as the init of a lab's host.
    pub fn start_in(process: Option<u32>, profile: &Path) -> Self {
        let mut command = Command::new("sh");
        command.args([
            "-c",
            "exec \"$@\" 3<&0 4>&1 </dev/null >/dev/null 2>&1",
            "sh",
        ]);
        if let Some(process) = process {
            command.args(["nsenter", &format!("--net=/proc/{process}/ns/net")]);
        }
        command.arg(CHROMIUM);
        command.args([
            "--headless",
            "--no-sandbox",
            "--disable-gpu",
            "--remote-debugging-pipe",
            "--ignore-certificate-errors",
            "--hide-scrollbars",
        ]);
        command.args([
            "--no-proxy-server",
            "--disable-background-networking",
            "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1",
        ]);
        command.arg(format!("--user-data-dir={}", profile.display()));
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let answers = BufReader::new(child.stdout.take().unwrap());
        let mut browser = Self {
            process: Process(child),
            answers,
            session: Value::Null,
            next_id: 0,
            problems: Vec::new(),
        };
        let target = browser.send("Target.createTarget", &json!({"url": "about:blank"}));
        let attached = browser.send(
            "Target.attachToTarget",
            &json!({"targetId": target["targetId"], "flatten": true}),
        );
        browser.session = attached["sessionId"].clone();
        for method in ["Runtime.enable", "Log.enable"] {
            browser.send(method, &json!({}));
        }
        browser
    }

    pub fn send(&mut self, method: &str, parameters: &Value) -> Value {
        self.next_id += 1;
        let mut message = json!({"id": self.next_id, "method": method, "params": parameters});
        if !self.session.is_null() {
            message["sessionId"] = self.session.clone();
        }
        write!(self.process.0.stdin.as_ref().unwrap(), "{message}\0").unwrap();
        loop {
            let mut bytes = Vec::new();
            self.answers.read_until(0, &mut bytes).unwrap();
            assert_eq!(bytes.pop(), Some(0), "Chromium has exited");
            let answer: Value = serde_json::from_slice(&bytes).unwrap();
            if answer["id"] == self.next_id {
                return answer["result"].clone();
            }
            if answer["method"] == "Runtime.exceptionThrown"
                || answer["params"]["entry"]["source"] == "security"
                    && answer["params"]["entry"]["level"] == "error"
            {
                self.problems.push(answer);
            }
        }
    }

    pub fn evaluate(&mut self, script: &str) -> Value {
        self.send(
            "Runtime.evaluate",
            &json!({"expression": script, "returnByValue": true}),
        )["result"]["value"]
            .clone()
    }

    /// Waits until the element is visible and contains the text.
    #[track_caller]
    pub fn sees(&mut self, selector: &str, text: &str) {
        let script = format!(
            "((it) => it?.checkVisibility() ? it.textContent : [document.body.innerText])(document.querySelector({}))",
            json!(selector)
        );
        eventually(
            || self.evaluate(&script),
            |seen| seen.as_str().is_some_and(|seen| seen.contains(text)),
        );
    }

    /// Moves the focus to the element, and presses Enter.
    #[track_caller]
    pub fn activate(&mut self, selector: &str) {
        self.focus(selector);
        for kind in ["keyDown", "keyUp"] {
            self.send(
                "Input.dispatchKeyEvent",
                &json!({"type": kind, "key": "Enter", "text": "\r", "windowsVirtualKeyCode": 13}),
            );
        }
    }

    #[track_caller]
    pub fn type_into(&mut self, selector: &str, text: &str) {
        self.focus(selector);
        self.send("Input.insertText", &json!({ "text": text }));
    }

    #[track_caller]
    fn focus(&mut self, selector: &str) {
        let script = format!(
            "((it) => (it?.focus(), it && it == document.activeElement || document.body.innerText))(document.querySelector({}))",
            json!(selector)
        );
        eventually(|| self.evaluate(&script), |has_focus| *has_focus == true);
    }

    pub fn display(&mut self, width: u32, height: u32, scheme: &str) {
        let metrics = json!({"width": width, "height": height, "deviceScaleFactor": 1, "mobile": width < 600});
        self.send("Emulation.setDeviceMetricsOverride", &metrics);
        self.send(
            "Emulation.setEmulatedMedia",
            &json!({"features": [{"name": "prefers-color-scheme", "value": scheme}]}),
        );
    }

    /// Saves a picture in the target directory. With `UPDATE_DOCS`, it replaces the manual's picture of that name.
    pub fn screenshot(&mut self, name: &str) {
        let encoded = self.send("Page.captureScreenshot", &json!({}));
        let picture = data_encoding::BASE64
            .decode(encoded["data"].as_str().unwrap().as_bytes())
            .unwrap();
        let file = format!("web-{name}.png");
        std::fs::write(Path::new(env!("CARGO_TARGET_TMPDIR")).join(&file), &picture).unwrap();
        let in_manual = Path::new(env!("CARGO_MANIFEST_DIR"))
            .join("../../docs/images")
            .join(file);
        if std::env::var_os("UPDATE_DOCS").is_some() && in_manual.exists() {
            std::fs::write(in_manual, picture).unwrap();
        }
    }
}
