//! Differences between two XML trees, in Pacemaker's patch format 2.

use std::collections::{BTreeMap, BTreeSet};

use quorate_client::cib_file::{VERSION, version};

use super::cib_tree::{Element, step};

type Key<'a> = (&'a str, Option<&'a str>);

/// The changes that turn `old` into `new`: deletions first, then the rest in document order. The roots must have
/// the same name and id.
pub fn changes(old: &Element, new: &Element) -> Vec<Element> {
    let mut all = Vec::new();
    compare(old, new, &format!("/{}", step(old)), &mut all);
    all.sort_by_key(|change| change.attribute("operation") != Some("delete"));
    all
}

/// The `version` element of a patch between these CIBs.
pub fn versions(old: &Element, new: &Element) -> Element {
    let side = |name, cib| {
        let numbers = VERSION.iter().zip(version(cib));
        numbers.fold(Element::new(name), |side, (name, number)| {
            side.with(name, number.to_string())
        })
    };
    Element::new("version").containing([side("source", old), side("target", new)])
}

/// The version of the CIB that a patch was made from, if it has one.
pub fn source_version(patch: &Element) -> Option<[u64; 3]> {
    patch.child("version")?.child("source").map(version)
}

fn change(operation: &str, path: &str) -> Element {
    Element::new("change")
        .with("operation", operation)
        .with("path", path)
}

fn by_key(parent: &Element) -> BTreeMap<Key<'_>, Vec<&Element>> {
    let mut found: BTreeMap<Key<'_>, Vec<&Element>> = BTreeMap::new();
    for child in &parent.children {
        found.entry(child.key()).or_default().push(child);
    }
    found
}

fn compare(old: &Element, new: &Element, path: &str, out: &mut Vec<Element>) {
    if old.is_equivalent(new) {
        return;
    }
    out.extend(modification(old, new, path));
    let (before, after) = (by_key(old), by_key(new));
    // A path cannot tell siblings of the same name and id apart, so those are deleted and created again.
    let kept = |key: &Key<'_>| match (before.get(key)?.as_slice(), after.get(key)?.as_slice()) {
        ([old], [_]) => Some(*old),
        _ => None,
    };
    let path_of = |child: &Element| format!("{path}/{}", step(child));
    let (staying, gone): (Vec<_>, Vec<_>) =
        (old.children.iter()).partition(|child| kept(&child.key()).is_some());
    out.extend(
        gone.into_iter()
            .map(|child| change("delete", &path_of(child))),
    );
    let mut staying = staying.into_iter().map(Element::key).peekable();
    let mut moved = BTreeSet::new();
    for (position, child) in new.children.iter().enumerate() {
        let position = position.to_string();
        let Some(earlier) = kept(&child.key()) else {
            let creation = change("create", path).with("position", position);
            out.push(creation.containing([child.clone()]));
            continue;
        };
        while staying.next_if(|key| moved.contains(key)).is_some() {}
        if staying.next_if_eq(&child.key()).is_none() {
            moved.insert(child.key());
            out.push(change("move", &path_of(child)).with("position", position));
        }
        compare(earlier, child, &path_of(child), out);
    }
}

fn modification(old: &Element, new: &Element, path: &str) -> Option<Element> {
    let entry = |name: &str, operation| {
        let entry = Element::new("change-attr").with("name", name);
        entry.with("operation", operation)
    };
    let set = (new.attributes.iter())
        .filter(|(name, value)| old.attribute(name) != Some(value))
        .map(|(name, value)| entry(name, "set").with("value", value));
    let unset = (old.attributes.iter())
        .filter(|(name, _)| new.attribute(name).is_none())
        .map(|(name, _)| entry(name, "unset"));
    let list = Element::new("change-list").containing(set.chain(unset));
    let result = Element::new("change-result").containing([new.childless()]);
    (!list.children.is_empty()).then(|| change("modify", path).containing([list, result]))
}

/// Applies a patch. After an error the tree is partly changed.
pub fn apply(root: &mut Element, patch: &Element) -> Result<(), String> {
    if patch.name != "diff" || patch.attribute("format") != Some("2") {
        return Err("the input is not a patch of format 2; create one with `crm_diff`".into());
    }
    // Positions refer to the final list of children, so elements are placed after all removals.
    let mut insertions: Vec<(&str, usize, Element)> = Vec::new();
    let mut moves = Vec::new();
    for change in patch.children.iter().filter(|one| one.name == "change") {
        let path = change.attribute("path").unwrap_or_default();
        let position = change.attribute("position").and_then(|at| at.parse().ok());
        let position = position.unwrap_or(usize::MAX);
        // The tree has no comments.
        if steps(path).last() == Some(&"comment") {
            continue;
        }
        match change.attribute("operation").unwrap_or_default() {
            // What is already gone needs no deletion.
            "delete" => drop(take(root, path)),
            "modify" => modify(find(root, path).ok_or_else(|| missing(path))?, change)?,
            "create" => {
                let new = change.children.iter();
                insertions.extend(new.map(|new| (path, position, new.clone())));
            }
            "move" => moves.push((path, position)),
            other => return Err(format!("the patch has the unknown operation `{other}`")),
        }
    }
    let moved_in = moves.iter().map(|(path, _)| parent_of(path));
    let parents: BTreeSet<&str> = insertions.iter().map(|one| one.0).chain(moved_in).collect();
    for parent in parents {
        let created = insertions.iter().filter(|one| one.0 == parent);
        let mut placed: Vec<_> = created.map(|(_, at, new)| (*at, new.clone())).collect();
        for (path, at) in moves.iter().filter(|(path, _)| parent_of(path) == parent) {
            placed.push((*at, take(root, path).ok_or_else(|| missing(path))?));
        }
        placed.sort_by_key(|(at, _)| *at);
        let children = &mut find(root, parent).ok_or_else(|| missing(parent))?.children;
        for (at, element) in placed {
            children.insert(at.min(children.len()), element);
        }
    }
    Ok(())
}

fn modify(element: &mut Element, change: &Element) -> Result<(), String> {
    let list = change.child("change-list");
    let list = list.ok_or("a modification in the patch has no <change-list>")?;
    for entry in &list.children {
        let name = entry.attribute("name").unwrap_or_default();
        let is_name = |c: char| c.is_alphanumeric() || "-_.:".contains(c);
        if name.is_empty() || !name.chars().all(is_name) {
            return Err(format!("the patch has the invalid attribute name `{name}`"));
        }
        match entry.attribute("operation") {
            Some("unset") => element.unset(name),
            _ => element.set(name, entry.attribute("value").unwrap_or_default()),
        }
    }
    Ok(())
}

fn missing(path: &str) -> String {
    format!("the patch changes {path}, which does not exist")
}

/// The steps of a path. An id may contain a slash.
fn steps(path: &str) -> Vec<&str> {
    let mut is_quoted = false;
    let steps = path.split(|c| {
        is_quoted ^= c == '\'';
        c == '/' && !is_quoted
    });
    steps.filter(|step| !step.is_empty()).collect()
}

fn parent_of(path: &str) -> &str {
    let last = steps(path).last().map_or(0, |last| last.len() + 1);
    path.get(..path.len().saturating_sub(last)).unwrap_or("")
}

fn find<'a>(root: &'a mut Element, path: &str) -> Option<&'a mut Element> {
    let steps = steps(path);
    let (first, rest) = steps.split_first()?;
    let root = Some(root).filter(|root| step(root) == *first)?;
    rest.iter().try_fold(root, |parent, wanted| {
        parent
            .children
            .iter_mut()
            .find(|child| step(child) == *wanted)
    })
}

fn take(root: &mut Element, path: &str) -> Option<Element> {
    let last = *steps(path).last()?;
    let children = &mut find(root, parent_of(path))?.children;
    let at = children.iter().position(|child| step(child) == last)?;
    Some(children.remove(at))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    /// Trees with few names and ids, so that siblings collide and move.
    fn children() -> impl Strategy<Value = Vec<Element>> {
        let bare = (
            "[ab]",
            proptest::option::of("[123/]"),
            proptest::option::of("[xy]"),
        );
        let leaf = bare.prop_map(|(name, id, value)| {
            let attributes = [("id", id), ("value", value)].into_iter();
            let attributes = attributes.filter_map(|(name, value)| Some((name.to_owned(), value?)));
            Element {
                attributes: attributes.collect(),
                ..Element::new(&name)
            }
        });
        let tree = leaf.clone().prop_recursive(2, 20, 4, move |inner| {
            let parts = (leaf.clone(), proptest::collection::vec(inner, 0..4));
            parts.prop_map(|(parent, children)| parent.containing(children))
        });
        proptest::collection::vec(tree, 0..6)
    }

    proptest! {
        #[test]
        fn a_patch_turns_the_old_tree_into_the_new(old in children(), new in children()) {
            let [mut old, new] = [old, new].map(|children| Element::new("cib").containing(children));
            let patch = Element::new("diff").with("format", "2").containing(changes(&old, &new));
            prop_assert_eq!(patch.children.is_empty(), old.is_equivalent(&new));
            apply(&mut old, &patch).unwrap();
            prop_assert!(old.is_equivalent(&new), "{}", patch.text());
        }
    }
}
