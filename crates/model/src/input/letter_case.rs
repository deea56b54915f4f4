//! Values such as `no-quorum-policy=Freeze`. Pacemaker ignores their case; stored text is compared exactly.

use crate::crm::{Verb, lex};
use crate::diag::Span;
use crate::options::{self, KnownOption, OptionKind};
use crate::xml::pull::{Pull, Step};

/// The lower-case choice that a value stands for, if it is written in another case.
pub(crate) fn lower_case_choice(option: &KnownOption, value: &str) -> Option<&'static str> {
    let OptionKind::Choice(choices) = option.kind else {
        return None;
    };
    let mut choices = choices.iter().copied();
    let choice = choices.find(|choice| choice.eq_ignore_ascii_case(value))?;
    (choice != value && !choice.contains(char::is_uppercase)).then_some(choice)
}

/// Writes the choices of cluster options and meta attributes in lower case, in crm text or CIB XML. No offset changes.
pub fn fold_choices(text: &mut str) {
    let places = match text.trim_start().starts_with('<') {
        true => in_xml(text),
        false => in_crm(text),
    };
    for place in places {
        text[place.start..place.end].make_ascii_lowercase();
    }
}

fn needs_folding(known: &[KnownOption], name: &str, value: &str) -> bool {
    options::find(known, name).is_some_and(|option| lower_case_choice(option, value).is_some())
}

fn in_crm(text: &str) -> Vec<Span> {
    let mut places = Vec::new();
    for line in lex(text, &mut Vec::new()) {
        let mut known = match Verb::from_word(&line.words[0].text.to_ascii_lowercase()) {
            Some(Verb::Property) => options::CLUSTER,
            Some(Verb::ResourceDefaults) => options::META,
            _ => &[],
        };
        for word in &line.words {
            match word.keyword().as_deref() {
                Some("meta") => known = options::META,
                Some("params" | "op" | "utilization" | "attributes") => known = &[],
                _ => {}
            }
            let pair = word.pair();
            let pair = pair.filter(|(name, value, _)| needs_folding(known, name, value));
            places.extend(pair.map(|(_, _, span)| span));
        }
    }
    places
}

fn in_xml(text: &str) -> Vec<Span> {
    let mut places = Vec::new();
    let mut pull = Pull::new(text);
    let mut known: &[KnownOption] = &[];
    // Malformed XML is reported when it is read.
    while let Ok(step) = pull.step() {
        match step {
            Step::Start("status") | Step::Over => break,
            Step::Start("cluster_property_set") => known = options::CLUSTER,
            Step::Start("meta_attributes") => known = options::META,
            Step::Start("instance_attributes" | "utilization") => known = &[],
            Step::Start("nvpair") => {
                let value = pull.get("value").unwrap_or("");
                if needs_folding(known, pull.get("name").unwrap_or(""), value) {
                    let tag = text[pull.start..].split('>').next().unwrap_or("");
                    let quoted = |quote| tag.rfind(&format!("{quote}{value}{quote}"));
                    let start = quoted('"')
                        .or_else(|| quoted('\''))
                        .map(|at| pull.start + at + 1);
                    places.extend(start.map(|start| Span::new(start, start + value.len())));
                }
            }
            _ => {}
        }
    }
    places
}
