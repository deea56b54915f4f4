//! Hosts for tests of steps. They answer from a list of rules, and record what they were asked.

use std::sync::Mutex;

use super::{Hosts, Script};
use crate::file::Site;
use crate::secrets::Secrets;
use crate::steps::{Change, Operator, Progress, Run};
use crate::{Error, Result};

/// A call is a line such as `c1: holds is_marked database`. Rules and assertions name a part of it.
#[derive(Default)]
pub struct Scripted {
    rules: Vec<Rule>,
    /// The condition of the rules that are added next.
    after: Option<&'static str>,
    calls: Mutex<Vec<String>>,
    /// The operator answers no.
    pub refuses: bool,
    /// The questions that the operator was asked.
    pub questions: Mutex<Vec<String>>,
}

struct Rule {
    call: String,
    after: Option<&'static str>,
    answer: Result<String>,
}

impl Scripted {
    /// The last matching rule applies. Without one, a command succeeds with no output, and so a condition does not hold.
    pub fn on(self, call: &str, output: &str) -> Self {
        self.with(call, Ok(output.to_owned()))
    }

    pub fn failing(self, call: &str, message: &str) -> Self {
        self.with(call, Err(Error::failed(message)))
    }

    /// The following rules apply only once this call has been made.
    pub fn after(mut self, call: &'static str) -> Self {
        self.after = Some(call);
        self
    }

    fn with(mut self, call: &str, answer: Result<String>) -> Self {
        self.rules.push(Rule {
            call: call.to_owned(),
            after: self.after,
            answer,
        });
        self
    }

    pub fn run<'a>(&'a self, (site, secrets): &'a (Site, Secrets)) -> Run<'a> {
        Run::new(site, secrets, self, self)
    }

    /// The calls that contain `part`.
    pub fn calls(&self, part: &str) -> Vec<String> {
        let calls = self.calls.lock().unwrap();
        Vec::from_iter(calls.iter().filter(|it| it.contains(part)).cloned())
    }

    #[track_caller]
    pub fn assert_order(&self, parts: &[&str]) {
        let calls = self.calls("");
        let mut rest = calls.iter();
        for part in parts {
            assert!(rest.any(|it| it.contains(part)), "{part}: {calls:#?}");
        }
    }
}

impl Hosts for Scripted {
    fn run(&self, host: &str, script: &Script) -> Result<String> {
        let mut calls = self.calls.lock().unwrap();
        let mut output = String::new();
        for line in script.lines() {
            let call = format!("{host}: {line}");
            let was_made = |earlier| calls.iter().any(|it| it.contains(earlier));
            let applies =
                |rule: &&Rule| call.contains(&rule.call) && rule.after.is_none_or(was_made);
            let answer = self.rules.iter().rfind(applies).map(|it| it.answer.clone());
            calls.push(call);
            output += &answer.transpose()?.unwrap_or_default();
        }
        Ok(output)
    }

    fn upload(&self, host: &str, path: &str, _: &[u8]) -> Result<()> {
        Hosts::run(self, host, &super::cmd!["upload", path]).map(drop)
    }
}

impl Operator for Scripted {
    fn show(&self, _: Progress, _: &Change) {}

    fn allows(&self, question: &str) -> bool {
        self.agrees(question)
    }

    fn agrees(&self, question: &str) -> bool {
        self.questions.lock().unwrap().push(question.to_owned());
        !self.refuses
    }
}
