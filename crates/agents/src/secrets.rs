//! Replaces `lrm://` parameters with the content of their files, on the node that runs the agent.
//!
//! Only the agent receives the values. Digests, results and messages between nodes keep the placeholder.

use std::io::{self, Read};
use std::path::Path;

use md5::{Digest, Md5};
use quorate_core::api::event::{AgentCall, AgentResult};
use quorate_core::base::ids::base;
use quorate_model::crm::mask_values;
use quorate_model::stored_secrets::{self, PLACEHOLDER};

use crate::outcome;

const BYTES_MAX: u64 = 64 << 10;
/// The OCF code for a problem of this node only: the resource may start on another one.
const NOT_INSTALLED: i32 = 5;

/// Whether the call has a stored secret.
pub fn are_used(call: &AgentCall) -> bool {
    let mut values = call.parameters.iter();
    values.any(|(_, value)| value == PLACEHOLDER)
}

/// The call with its secrets. A `stop` goes without those that cannot be read: its failure would get the node fenced.
pub fn resolve(directory: &Path, call: &AgentCall) -> Result<AgentCall, String> {
    let mut parameters = Vec::new();
    for (name, value) in &call.parameters {
        if value != PLACEHOLDER {
            parameters.push((name.clone(), value.clone()));
            continue;
        }
        let resource = base(&call.resource);
        match secret(directory, resource, name) {
            Ok(value) => parameters.push((name.clone(), value)),
            Err(_) if call.action == "stop" => {}
            Err(why) => {
                return Err(format!(
                    "cannot read the secret `{name}` of {resource}: {why}"
                ));
            }
        }
    }
    Ok(AgentCall {
        parameters,
        ..call.clone()
    })
}

/// The result of a call whose secrets cannot be read.
pub fn unreadable(call: &AgentCall, why: String) -> AgentResult {
    match call.class.as_str() {
        "stonith" => outcome::exited(1, why, 0),
        _ => outcome::exited(NOT_INSTALLED, why, 0),
    }
}

/// Masks the secrets in what the agent printed, whatever their parameters are called.
pub fn mask(result: &mut AgentResult, call: &AgentCall, resolved: &AgentCall) {
    let secrets = resolved.parameters.iter();
    let secrets = secrets.filter(|pair| !call.parameters.contains(pair));
    let values: Vec<&str> = secrets.map(|(_, value)| value.as_str()).collect();
    for text in [&mut result.exit_reason, &mut result.output] {
        *text = mask_values(text, values.clone());
    }
}

fn secret(directory: &Path, resource: &str, name: &str) -> Result<String, String> {
    let file = stored_secrets::file(resource, name).ok_or("the name is not a valid file name")?;
    let path = directory.join(&file);
    let value = first_line(&path).map_err(|error| format!("{}: {error}", path.display()))?;
    // `cibsecret` writes the value's MD5 sum next to it.
    let sign = directory.join(format!("{file}.sign"));
    let sum = Md5::digest(&value);
    let sum: String = sum.iter().map(|byte| format!("{byte:02x}")).collect();
    match first_line(&sign) {
        Ok(expected) if expected.eq_ignore_ascii_case(&sum) => Ok(value),
        Ok(_) => Err(format!(
            "{} does not match the checksum in {}",
            path.display(),
            sign.display()
        )),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(value),
        Err(error) => Err(format!("{}: {error}", sign.display())),
    }
}

fn first_line(path: &Path) -> io::Result<String> {
    let mut text = String::new();
    let file = std::fs::File::open(path)?;
    file.take(BYTES_MAX + 1).read_to_string(&mut text)?;
    if text.len() as u64 > BYTES_MAX {
        let why = format!("the file is larger than {BYTES_MAX} bytes");
        return Err(io::Error::other(why));
    }
    let line = text.lines().next().unwrap_or_default();
    Ok(line.trim_end().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_read_checked_and_masked() {
        let directory = tempfile::tempdir().unwrap();
        let call = |action: &str, name: &str| AgentCall {
            resource: "db:1".into(),
            action: action.into(),
            parameters: vec![(name.into(), PLACEHOLDER.into())],
            ..AgentCall::default()
        };
        let resolved = |action, name| resolve(directory.path(), &call(action, name));
        let write = |name, text| std::fs::write(directory.path().join(name), text).unwrap();
        assert!(resolved("start", "key").unwrap_err().contains("db/key: "));
        assert_eq!(resolved("stop", "key").unwrap().parameters, []);

        std::fs::create_dir(directory.path().join("db")).unwrap();
        write("db/key", "password\n");
        let with_secret = resolved("start", "key").unwrap();
        assert_eq!(with_secret.parameters[0].1, "password");
        let mut result = outcome::exited(1, "login with password refused", 0);
        mask(&mut result, &call("start", "key"), &with_secret);
        assert_eq!(result.exit_reason, "login with ******** refused");

        write("db/key.sign", "5f4dcc3b5aa765d61d8327deb882cf99\n");
        assert!(resolved("start", "key").is_ok());
        assert!(resolved("start", "../db/key").is_err());
        write("db/key", "changed\n");
        assert!(resolved("start", "key").unwrap_err().contains("checksum"));
    }
}
