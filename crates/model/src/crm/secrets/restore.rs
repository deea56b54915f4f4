//! What a masked text stands for: each mask is replaced by what the cluster has in that place, or the text is refused.

use std::collections::{BTreeMap, BTreeSet};

use super::{Form, Login, MASK, Secret, behind_marks, mask, replaced, secrets};

/// Why a masked text cannot be taken.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum MaskError {
    /// There is nothing that could stand in this place.
    #[error("`{name}` of `{owner}` is masked, and the cluster has no stored value for it")]
    Unknown {
        /// The parameter.
        name: String,
        /// Whose it is.
        owner: String,
    },
    /// Several could: an earlier statement stands in a comment beside the present one.
    #[error("`{name}` of `{owner}` is masked, and matches more than one stored value")]
    Ambiguous {
        /// The parameter.
        name: String,
        /// Whose it is.
        owner: String,
    },
    /// A mask where no secret is expected.
    #[error("a value is still masked as {MASK}, and the cluster has no stored value for it")]
    Elsewhere,
}

/// A text's secrets, each with the line in which it stands.
struct Places<'a> {
    secrets: Vec<Secret<'a>>,
    /// Without their secrets, and without what makes them comments: they may be taken out and in again.
    lines: Vec<String>,
    /// The number of each secret's line; that of an element has none.
    line_of: Vec<Option<usize>>,
}

impl<'a> Places<'a> {
    fn of(text: &'a str) -> Self {
        let secrets = secrets(text);
        let (mut lines, mut line_of) = (Vec::new(), Vec::new());
        let mut end = 0;
        for (place, secret) in secrets.iter().enumerate() {
            if secret.form == Form::Element {
                line_of.push(None);
                continue;
            }
            if lines.is_empty() || secret.span.start >= end {
                let from = text[..secret.span.start].rfind('\n').map_or(0, |n| n + 1);
                let rest = text[secret.span.end..].find('\n');
                end = rest.map_or(text.len(), |n| secret.span.end + n);
                lines.push(without(text, &secrets[place..], from, end));
            }
            line_of.push(Some(lines.len() - 1));
        }
        Self {
            secrets,
            lines,
            line_of,
        }
    }

    fn line(&self, place: usize) -> Option<&str> {
        self.line_of[place].map(|line| self.lines[line].as_str())
    }

    /// The places of those that have the same, by what `of` says of each.
    fn by<K: Ord>(&self, of: impl Fn(usize) -> Option<K>) -> BTreeMap<K, Vec<usize>> {
        let mut found: BTreeMap<K, Vec<usize>> = BTreeMap::new();
        for place in 0..self.secrets.len() {
            if let Some(key) = of(place) {
                found.entry(key).or_default().push(place);
            }
        }
        found
    }

    /// The first of these places, where all have one value.
    fn one(&self, places: &[usize]) -> Option<usize> {
        let first = *places.first()?;
        let is_same = |place: &usize| self.secrets[*place].value == self.secrets[first].value;
        places.iter().all(is_same).then_some(first)
    }
}

/// A part of a text with masks in the place of these secrets, in words.
fn without(text: &str, secrets: &[Secret<'_>], from: usize, end: usize) -> String {
    let (mut said, mut at) = (String::new(), from);
    for secret in secrets.iter().take_while(|secret| secret.span.start < end) {
        if secret.span.start >= at {
            said.push_str(&text[at..secret.span.start]);
            said.push_str(MASK);
            at = secret.span.end;
        }
    }
    said.push_str(text.get(at..end).unwrap_or(""));
    let is_mark = |c: char| matches!(c, '#' | '\\');
    let words = said.split_whitespace();
    let words: Vec<&str> = words.filter(|word| !word.chars().all(is_mark)).collect();
    words.join(" ").trim_start_matches('#').to_owned()
}

/// What the masks of one text stand for in another.
struct Behind<'a, 'b> {
    new: &'a Places<'a>,
    old: &'b Places<'b>,
    /// Places in both by id and whether it is a comment, by owner and name, by line.
    new_ids: BTreeMap<(&'a str, bool), Vec<usize>>,
    old_ids: BTreeMap<(&'b str, bool), Vec<usize>>,
    new_families: BTreeMap<Family<'a>, Vec<usize>>,
    old_families: BTreeMap<Family<'b>, Vec<usize>>,
    new_lines: BTreeMap<&'a str, Vec<usize>>,
    old_lines: BTreeMap<&'b str, Vec<usize>>,
}

/// Several values would fit: a password in the wrong place is worse than one that has to be entered again.
struct Unclear;

fn id_of<'p>(places: &'p Places<'_>, place: usize) -> Option<(&'p str, bool)> {
    let secret = &places.secrets[place];
    Some((&secret.id, secret.is_comment))
}

/// Owner, name, kind and account of a secret, and whether it is in a comment.
type Family<'p> = (&'p str, &'p str, Option<&'p str>, &'p str, bool);

fn family_of<'p>(places: &'p Places<'_>, place: usize) -> Family<'p> {
    let secret = &places.secrets[place];
    let (owner, name) = secret.family();
    let (kind, account) = (secret.kind.as_deref(), &secret.login.account);
    (owner, name, kind, account, secret.is_comment)
}

impl<'a, 'b> Behind<'a, 'b> {
    fn new(new: &'a Places<'a>, old: &'b Places<'b>) -> Self {
        Self {
            new,
            old,
            new_ids: new.by(|place| id_of(new, place)),
            old_ids: old.by(|place| id_of(old, place)),
            new_families: new.by(|place| Some(family_of(new, place))),
            old_families: old.by(|place| Some(family_of(old, place))),
            new_lines: new.by(|place| new.line(place)),
            old_lines: old.by(|place| old.line(place)),
        }
    }

    /// Those of several values that stand in the same order as before, if none was added or left out.
    fn in_order(&self, place: usize, now: &[usize], before: &[usize]) -> Result<usize, Unclear> {
        if let Some(one) = self.old.one(before) {
            return Ok(one);
        }
        let kinds = |places: &Places<'_>, of: &[usize]| -> Vec<bool> {
            let kinds = of.iter().map(|place| places.secrets[*place].is_comment);
            kinds.collect()
        };
        let turn = now.iter().position(|other| *other == place);
        match turn {
            Some(turn) if kinds(self.new, now) == kinds(self.old, before) => Ok(before[turn]),
            _ => Err(Unclear),
        }
    }

    /// The same for a value with several passwords. Each stays with its user and host, so the URLs may be reordered.
    fn by_login(&self, place: usize, now: &[usize], before: &[usize]) -> Result<usize, Unclear> {
        let login = &self.new.secrets[place].login;
        let those = |places: &Places<'_>, of: &[usize], is_it: &dyn Fn(&Login) -> bool| {
            let of = of.iter().copied();
            Vec::from_iter(of.filter(|it| is_it(&places.secrets[*it].login)))
        };
        let same = those(self.old, before, &|other| other == login);
        if !same.is_empty() {
            let now = those(self.new, now, &|other| other == login);
            return self.in_order(place, &now, &same);
        }
        let of_account = those(self.old, before, &|other| other.account == login.account);
        let found = self.old.one(&of_account).or_else(|| self.old.one(before));
        found.ok_or(Unclear)
    }

    /// What is in force keeps its value, whatever is changed around it.
    fn in_force(&self, place: usize) -> Result<Option<usize>, Unclear> {
        let secret = &self.new.secrets[place];
        let line = self.new.line(place);
        let here = line.and_then(|line| self.old_lines.get(line));
        let id = secret.id.as_str();
        let Some(before) = self.old_ids.get(&(id, false)) else {
            // It was in a comment until now.
            let Some(commented) = self.old_ids.get(&(id, true)) else {
                return Ok(None);
            };
            let is_here = |place: &&usize| here.is_some_and(|here| here.contains(place));
            let same: Vec<usize> = commented.iter().filter(is_here).copied().collect();
            let known = if same.is_empty() { commented } else { &same };
            return self.old.one(known).map(Some).ok_or(Unclear);
        };
        let found = self.by_login(place, &self.new_ids[&(id, false)], before)?;
        let family = family_of(self.new, place);
        let now = &self.new_families[&family];
        let then = self.old_families.get(&family);
        let is_moved =
            then.is_some_and(|then| now.len() != then.len() && self.old.one(then).is_none());
        if is_moved {
            return Err(Unclear);
        }
        // Its line may be one that was a comment, and had another value: if that is none any more, it was taken in again.
        let value = self.old.secrets[found].value;
        let is_of_another = |place: &usize| self.old.secrets[*place].value != value;
        match (line, here) {
            (Some(line), Some(here))
                if self.old.line(found) != Some(line) && here.iter().any(is_of_another) =>
            {
                let is_still_there = self.new_lines[line].len() != here.len();
                let one = self.old.one(here).filter(|_| !is_still_there);
                one.map(Some).ok_or(Unclear)
            }
            _ => Ok(Some(found)),
        }
    }

    /// A comment is known by its line, or by whose secret it is.
    fn in_comment(&self, place: usize) -> Result<Option<usize>, Unclear> {
        let line = self.new.line(place);
        let here = line.and_then(|line| Some((line, self.old_lines.get(line)?)));
        if let Some((line, before)) = here {
            return self
                .in_order(place, &self.new_lines[line], before)
                .map(Some);
        }
        let id = self.new.secrets[place].id.as_str();
        if id.starts_with('#') {
            return Ok(None);
        }
        let both = [true, false].map(|is_comment| self.old_ids.get(&(id, is_comment)));
        let known: Vec<usize> = both.into_iter().flatten().flatten().copied().collect();
        match known.is_empty() {
            true => Ok(None),
            false => self.old.one(&known).map(Some).ok_or(Unclear),
        }
    }
}

/// The text with every mask replaced by what `present` has in that place (a mask where that was shown with masks, too).
pub fn unmask(text: &str, present: &str) -> Result<String, MaskError> {
    if !text.contains(MASK) {
        return Ok(text.to_owned());
    }
    if mask(present) != replaced(present, |_| Some(MASK)) {
        return Err(MaskError::Elsewhere);
    }
    let (new, old) = (Places::of(text), Places::of(present));
    let behind = Behind::new(&new, &old);
    let mut values = BTreeMap::new();
    // Masks in comments that nothing is known for: an operator's own stars.
    let mut stars: Vec<&Secret<'_>> = Vec::new();
    for (place, secret) in new.secrets.iter().enumerate() {
        if !secret.is_masked() {
            continue;
        }
        let (owner, name) = (secret.family().0.to_owned(), secret.name.to_owned());
        let found = match secret.is_comment {
            true => behind.in_comment(place),
            false => behind.in_force(place),
        };
        let Ok(found) = found else {
            return Err(MaskError::Ambiguous { name, owner });
        };
        match found.and_then(|place| old.secrets[place].written_as(secret)) {
            Some(value) => {
                values.insert(secret.span, value);
            }
            None if secret.is_comment && found.is_none() => stars.push(secret),
            None => return Err(MaskError::Unknown { name, owner }),
        }
    }
    let text = replaced(text, |secret| values.get(&secret.span).copied());
    let kept = secrets(&text);
    let kept: BTreeSet<&str> = kept.iter().map(Secret::bare).collect();
    // Nothing is lost by them.
    let is_lost = |star: &Secret<'_>| {
        let mut known = old.secrets.iter();
        let is_like =
            |old: &Secret<'_>| old.name == star.name || old.kind.is_some() && star.kind.is_some();
        known.any(|old| is_like(old) && !kept.contains(old.bare()))
    };
    if let Some(star) = stars.iter().find(|star| is_lost(star)) {
        return Err(MaskError::Ambiguous {
            name: star.name.to_owned(),
            owner: star.family().0.to_owned(),
        });
    }
    if masks(&text) > masks(present) + stars.len() || live_masks(&text) > live_masks(present) {
        return Err(MaskError::Elsewhere);
    }
    Ok(text)
}

/// How many values are a mask.
fn masks(text: &str) -> usize {
    let values = ["", "\"", "'"].map(|quote| text.matches(&format!("={quote}{MASK}")).count());
    values.iter().sum()
}

/// How many masks stand outside comments. An edit can put one where no password is recognized, and it would replace the password.
fn live_masks(text: &str) -> usize {
    let live = text.lines().filter(|line| behind_marks(line).is_none());
    live.map(|line| line.matches(MASK).count()).sum()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Masked without that, they were lost when a statement was taken out for a while.
    #[test]
    fn a_statement_that_becomes_a_comment_or_is_none_any_more_keeps_its_secrets() {
        let live =
            "node n1\nprimitive f stonith:x params passwd=dGlnZQ== \\\n    password=\"a b=c\"\n";
        let commented = live
            .replace("prim", "# prim")
            .replace("    pass", "#   pass");
        assert_eq!(unmask(&mask(live), &commented).as_deref(), Ok(live));
        assert_eq!(unmask(&mask(&commented), live), Ok(commented.clone()));
        assert_eq!(unmask(&mask(&commented), &commented), Ok(commented));
    }

    /// What is in force is not taken from a comment, nor one comment from another.
    #[test]
    fn an_earlier_statement_beside_the_present_one_has_its_own() {
        let text = "\
# primitive f stonith:x params passwd=one\n# primitive f stonith:x params passwd=two\n\
primitive f stonith:x params passwd=three\n";
        let masked = mask(text);
        assert_eq!(masked.matches(MASK).count(), 3, "{masked}");
        assert_eq!(unmask(&masked, text).as_deref(), Ok(text));
        let lines: Vec<&str> = text.split_inclusive('\n').collect();
        // Each of the three differs only in its password: which one was left cannot be said.
        assert!(unmask(&mask(&lines[1..].concat()), text).is_err());
        // An operator's own stars.
        let own = "# params passwd=******** as in the vault\nnode n1\n";
        assert_eq!(unmask(own, "node n1\n").as_deref(), Ok(own));
    }

    /// Going back to an earlier statement must not take the present one's password there.
    #[test]
    fn an_earlier_statement_that_is_taken_in_again_brings_its_own() {
        let text = "\
# primitive f stonith:external/ipmi params ipaddr=10.0.0.1 passwd=OLD\n\
primitive f stonith:external/ipmi params ipaddr=10.0.0.2 passwd=NEW\n";
        let masked = mask(text);
        let (old, new) = masked.split_at(masked.find("\nprim").unwrap() + 1);
        let back = |text: &str, present: &str| unmask(text, present).unwrap();
        assert!(back(&old.replace("# ", ""), text).ends_with("10.0.0.1 passwd=OLD\n"));
        assert!(back(&format!("# {new}"), text).ends_with("10.0.0.2 passwd=NEW\n"));
        let swapped = format!("{}# {new}", old.replace("# ", ""));
        let expected = text.replace("# ", "").replace("\nprim", "\n# prim");
        assert_eq!(back(&swapped, text), expected);
        // Whether that is the earlier one or the present one with another address nobody can tell.
        assert!(unmask(&masked.replace("10.0.0.2", "10.0.0.1"), text).is_err());
        let renewed = masked.replace("10.0.0.2", "10.0.0.3");
        let renewed = renewed.replace("10.0.0.1", "10.0.0.2");
        let expected = text.replace("10.0.0.2", "10.0.0.3");
        let expected = expected.replace("10.0.0.1", "10.0.0.2");
        assert_eq!(back(&renewed, text), expected.replace("OLD", "NEW"));
        // A part of it, as `show f` gives it.
        let part = new.replace("10.0.0.2", "10.0.0.3");
        assert!(back(&part, text).ends_with("10.0.0.3 passwd=NEW\n"));
        // What is changed around the one leaves the other alone.
        let moved = masked.replace("10.0.0.2", "10.0.0.3");
        assert_eq!(back(&moved, text), text.replace("10.0.0.2", "10.0.0.3"));
    }

    #[test]
    fn of_two_sets_of_parameters_the_one_that_is_left_keeps_its_own() {
        let text = "primitive f stonith:x params rule #uname eq n1 passwd=one params rule #uname eq n2 passwd=two\n";
        let masked = mask(text);
        assert_eq!(unmask(&masked, text).as_deref(), Ok(text));
        let left = masked.replace("params rule #uname eq n1 passwd=******** ", "");
        assert!(unmask(&left, text).is_err(), "{left}");
    }

    #[test]
    fn a_line_of_a_statement_that_becomes_a_comment_keeps_its_secret() {
        let live =
            "primitive f stonith:x \\\n  params passwd=tiger \\\n  op monitor interval=10s\n";
        let commented = live.replace("  params", "#  params");
        assert_eq!(
            unmask(&mask(live).replace("  params", "#  params"), live),
            Ok(commented)
        );
        // And another one in its place.
        let masked = mask(live).replace("  params", "  params passwd=lion \\\n#  params");
        let back = unmask(&masked, live).unwrap();
        assert!(back.contains("passwd=lion"), "{back}");
        assert!(back.contains("#  params passwd=tiger"), "{back}");
        // Nobody could say whose that was.
        let renamed = "# primitive g stonith:x params passwd=********\n";
        assert!(unmask(renamed, live).is_err());
    }
}
