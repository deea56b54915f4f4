//! What each of `cibadmin`'s commands does to a tree of elements.

use quorate_client::cib_file::version;
use quorate_core::state::apply::add_score;

use super::super::cib_tree::{self, Element, Place, at, at_mut, step};
use super::super::cluster::{FAILED, NO_SUCH, Said};
use super::super::patchset;
use super::validate::{OPTIONAL_SECTIONS, REQUIRED_SECTIONS};
use super::{EXISTS, INVALID, OLD};

/// A change with its input.
#[derive(Debug, Clone)]
pub enum Command {
    Create(Element),
    Modify(Element),
    ModifyOrCreate(Element),
    Replace(Element),
    /// Deletes up to `limit` matches of the pattern, or of the XPath if there is no pattern.
    Delete {
        pattern: Option<Element>,
        limit: usize,
    },
    Patch(Element),
    Erase,
}

/// The part of the CIB that a command is limited to.
#[derive(Debug, Clone, Copy)]
pub enum Target<'a> {
    Whole,
    Section(&'a str),
    XPath(&'a str),
}

/// The versions that an input may have been made from.
#[derive(Debug, Clone, Copy)]
pub struct Versions {
    pub oldest: [u64; 3],
    pub newest: [u64; 3],
}

/// A command line that changes the CIB.
#[derive(Debug, Clone)]
pub struct Edit<'a> {
    pub command: Command,
    pub target: Target<'a>,
}

/// Whether `--scope` accepts this name.
pub fn is_section(name: &str) -> bool {
    let mut inner = REQUIRED_SECTIONS.iter().chain(OPTIONAL_SECTIONS);
    matches!(name, "configuration" | "status") || inner.any(|known| *known == name)
}

impl Edit<'_> {
    /// The CIB after the change. It is not validated yet.
    pub fn applied(&self, before: &Element, versions: Versions) -> Result<Element, Said> {
        let mut cib = before.clone();
        let places = self.places(&mut cib)?;
        match &self.command {
            Command::Create(input) => self.create(&mut cib, &places, input)?,
            Command::Modify(input) | Command::ModifyOrCreate(input) => {
                self.modify(&mut cib, &places, input)?;
            }
            Command::Replace(input) => self.replace(&mut cib, &places, input, versions)?,
            Command::Delete { pattern, limit } => {
                delete(&mut cib, places, pattern.as_ref(), *limit)?;
            }
            Command::Patch(patch) => {
                let source = patchset::source_version(patch).unwrap_or(versions.oldest);
                versions.require_current(source, "patch")?;
                if source > versions.newest {
                    let reason = "the patch was made from a newer CIB than this one";
                    return Err(Said::failed(FAILED, reason));
                }
                patchset::apply(&mut cib, patch).map_err(|why| Said::failed(FAILED, why))?;
            }
            Command::Erase => {
                let sections = REQUIRED_SECTIONS.iter().map(|name| Element::new(name));
                cib.section("configuration").children = sections.collect();
            }
        }
        // A section that was only added to be searched.
        if let Target::Section(name) = self.target
            && !before.descendants().any(|element| element.name == name)
        {
            let is_unused = |section: &Element| section.name == name && section.children.is_empty();
            let sections = &mut cib.section("configuration").children;
            sections.retain(|section| !is_unused(section));
        }
        Ok(cib)
    }

    /// The places of the target. A missing section is created.
    fn places(&self, cib: &mut Element) -> Result<Vec<Place>, Said> {
        let xpath = match self.target {
            Target::Whole => return Ok(vec![Place::new()]),
            Target::XPath(xpath) => xpath.to_owned(),
            Target::Section(name @ ("configuration" | "status")) => {
                cib.section(name);
                format!("/cib/{name}")
            }
            Target::Section(name) => {
                cib.section("configuration").section(name);
                format!("/cib/configuration/{name}")
            }
        };
        cib_tree::select(cib, &xpath).map_err(|why| Said::failed(NO_SUCH, why))
    }

    fn create(&self, cib: &mut Element, places: &[Place], input: &Element) -> Result<(), Said> {
        if matches!(self.target, Target::Whole) {
            let reason = "--create requires the place of the new element: -o SECTION or -A XPATH";
            return Err(Said::failed(NO_SUCH, reason));
        }
        let parent = at_mut(cib, first(places)?);
        for new in objects(parent, input) {
            if parent.children.iter().any(|old| is_meant(old, new)) {
                let reason = format!("{} already exists; use --modify or --replace", step(new));
                return Err(Said::failed(EXISTS, reason));
            }
            parent.children.push(new.clone());
        }
        Ok(())
    }

    fn modify(&self, cib: &mut Element, places: &[Place], input: &Element) -> Result<(), Said> {
        let found = search(cib, places, &|element| element.key() == input.key());
        match (found.first(), &self.command) {
            (Some(place), _) => merge(at_mut(cib, place), input),
            (None, Command::ModifyOrCreate(_)) => {
                at_mut(cib, first(places)?).children.push(input.clone());
            }
            (None, _) => return Err(not_found(input)),
        }
        Ok(())
    }

    fn replace(
        &self,
        cib: &mut Element,
        places: &[Place],
        mut input: &Element,
        versions: Versions,
    ) -> Result<(), Said> {
        if input.name == "cib" {
            match self.target {
                Target::Section(name) => {
                    let section = input.descendants().find(|element| element.name == name);
                    let missing = || Said::failed(NO_SUCH, format!("the input has no <{name}>"));
                    input = section.ok_or_else(missing)?;
                }
                _ => versions.require_current(version(input), "input")?,
            }
        }
        let found = match self.target {
            Target::XPath(_) => vec![first(places)?.clone()],
            _ => search(cib, places, &|element| is_meant(element, input)),
        };
        *at_mut(cib, found.first().ok_or_else(|| not_found(input))?) = input.clone();
        Ok(())
    }
}

impl Versions {
    fn require_current(&self, found: [u64; 3], what: &str) -> Result<(), Said> {
        if found >= self.oldest {
            return Ok(());
        }
        let text = |[admin, epoch, updates]: [u64; 3]| format!("{admin}.{epoch}.{updates}");
        Err(Said::failed(
            OLD,
            format!(
                "the {what} is from version {} of the CIB, which was changed in {}\n\
                 start again from `cibadmin -Q`; `cibadmin -R -o configuration` overwrites that change",
                text(found),
                text(self.oldest)
            ),
        ))
    }
}

fn delete(
    cib: &mut Element,
    places: Vec<Place>,
    pattern: Option<&Element>,
    limit: usize,
) -> Result<(), Said> {
    let mut doomed: Vec<Place> = match pattern {
        None => places.into_iter().take(limit).collect(),
        Some(pattern) => {
            let matching = |pattern: &Element| {
                let has_all = |element: &Element| {
                    let mut wanted = pattern.attributes.iter();
                    wanted.all(|(name, value)| element.attribute(name) == Some(value))
                };
                let found = search(cib, &places, &|one| {
                    one.name == pattern.name && has_all(one)
                });
                found.into_iter().take(limit)
            };
            let patterns = objects(at(cib, first(&places)?), pattern);
            patterns.iter().flat_map(matching).collect()
        }
    };
    doomed.sort();
    doomed.dedup();
    // From the end, so that the remaining places stay valid.
    for place in doomed.iter().rev() {
        let Some((last, parent)) = place.split_last() else {
            return Err(Said::failed(INVALID, "the <cib> element cannot be deleted"));
        };
        at_mut(cib, parent).children.remove(*last);
    }
    Ok(())
}

/// The objects in the input: its children if it is the section itself.
fn objects<'a>(section: &Element, input: &'a Element) -> &'a [Element] {
    match input.name == section.name && is_section(&input.name) {
        true => &input.children,
        false => std::slice::from_ref(input),
    }
}

/// Input without an id means any element of its name.
fn is_meant(element: &Element, input: &Element) -> bool {
    element.name == input.name && input.id().is_none_or(|id| element.id() == Some(id))
}

/// The matching elements at or below these places, in document order.
fn search(cib: &Element, places: &[Place], matches: &dyn Fn(&Element) -> bool) -> Vec<Place> {
    let mut found = Vec::new();
    let mut pending: Vec<Place> = places.iter().rev().cloned().collect();
    while let Some(place) = pending.pop() {
        let element = at(cib, &place);
        let children = (0..element.children.len()).rev();
        pending.extend(children.map(|child| [place.as_slice(), &[child]].concat()));
        if matches(element) {
            found.push(place);
        }
    }
    found
}

/// Sets the input's attributes and merges its children. `NAME++` and `NAME+=N` add to the old value.
fn merge(element: &mut Element, input: &Element) {
    for (name, value) in &input.attributes {
        let increment = match value.strip_prefix(name) {
            Some("++") => Some(1),
            rest => rest.and_then(|rest| rest.strip_prefix("+=")?.parse().ok()),
        };
        let sum = increment.map(|more| add_score(element.attribute(name), more));
        element.set(name, sum.as_ref().unwrap_or(value));
    }
    for child in &input.children {
        let is_same = |known: &Element| {
            known.key() == child.key() && known.attribute("id-ref") == child.attribute("id-ref")
        };
        merge(element.child_or(is_same, Element::new(&child.name)), child);
    }
}

fn first(places: &[Place]) -> Result<&Place, Said> {
    let missing = || Said::failed(NO_SUCH, "nothing matches the XPath");
    places.first().ok_or_else(missing)
}

fn not_found(input: &Element) -> Said {
    let reason = format!("{} does not exist; use --create", step(input));
    Said::failed(NO_SUCH, reason)
}
