//! The CIB as a tree of elements, and XPath 1.0 on it.

#![allow(
    clippy::mutable_key_type,
    reason = "the library hashes an element by its address"
)]

use std::collections::HashMap;

use quorate_model::cib::Cib;
use quorate_model::xml;
pub use quorate_model::xml::Element;
use sxd_document::{Package, dom};
use sxd_xpath::nodeset::Node;
use sxd_xpath::{Context, Factory, Value};

/// The longest XPath, in bytes. The library parses by recursion.
const XPATH_BYTES_MAX: usize = 2_000;
/// The deepest nesting of brackets in an XPath, for the same reason.
const NESTING_MAX: usize = 16;

/// The position of an element: the index of each child on the way from the root.
pub type Place = Vec<usize>;

/// The whole CIB.
pub fn of(cib: &Cib) -> Element {
    Element::parse(&xml::write::cib(cib)).unwrap_or_default()
}

/// The element at a place that was found in this tree.
pub fn at<'a>(root: &'a Element, place: &[usize]) -> &'a Element {
    place.iter().fold(root, |parent, at| &parent.children[*at])
}

/// The same, to change it.
pub fn at_mut<'a>(root: &'a mut Element, place: &[usize]) -> &'a mut Element {
    let child = |parent: &'a mut Element, at: &usize| &mut parent.children[*at];
    place.iter().fold(root, child)
}

/// One step of a path: `primitive[@id='db']`.
pub fn step(element: &Element) -> String {
    match element.id() {
        Some(id) => format!("{}[@id='{id}']", element.name),
        None => element.name.clone(),
    }
}

/// The path of a place, by names and ids.
pub fn path(root: &Element, place: &[usize]) -> String {
    let steps = (0..=place.len()).map(|depth| format!("/{}", step(at(root, &place[..depth]))));
    steps.collect()
}

/// The places that an XPath selects, in document order. An attribute stands for its element.
pub fn select(root: &Element, xpath: &str) -> Result<Vec<Place>, String> {
    let invalid = |why: &dyn std::fmt::Display| format!("invalid XPath `{xpath:.200}`: {why}");
    check(xpath).map_err(|why| invalid(&why))?;
    let compiled = Factory::new().build(xpath.trim());
    let compiled = compiled.ok().flatten();
    let compiled = compiled.ok_or_else(|| invalid(&"syntax error"))?;
    let package = Package::new();
    let document = package.as_document();
    let mut places = HashMap::new();
    let top = copy(root, document, &mut Vec::new(), &mut places);
    document.root().append_child(top);
    let value = compiled.evaluate(&Context::new(), document.root());
    let Value::Nodeset(nodes) = value.map_err(|e| invalid(&e))? else {
        return Err(invalid(&"it selects a value, not elements"));
    };
    let element = |node| match node {
        Node::Root(_) => Some(top),
        Node::Element(element) => Some(element),
        Node::Attribute(attribute) => attribute.parent(),
        _ => None,
    };
    let elements = nodes.iter().filter_map(element);
    let mut found: Vec<Place> = elements.filter_map(|one| places.remove(&one)).collect();
    found.sort();
    Ok(found)
}

/// Refuses what would make the library panic or overflow its stack.
fn check(xpath: &str) -> Result<(), String> {
    if xpath.len() > XPATH_BYTES_MAX {
        return Err(format!("it is longer than {XPATH_BYTES_MAX} bytes"));
    }
    let mut quote = None;
    let mut depth = 0_usize;
    for c in xpath.replace("::", "").chars() {
        match (quote, c) {
            (Some(open), _) if c == open => quote = None,
            (Some(_), _) => {}
            (None, '\'' | '"') => quote = Some(c),
            (None, ':') => return Err("a CIB has no namespaces".into()),
            (None, '(' | '[') if depth == NESTING_MAX => {
                return Err(format!("it is nested deeper than {NESTING_MAX} levels"));
            }
            (None, '(' | '[') => depth += 1,
            (None, ')' | ']') => depth = depth.saturating_sub(1),
            (None, _) => {}
        }
    }
    Ok(())
}

fn copy<'d>(
    element: &Element,
    document: dom::Document<'d>,
    place: &mut Place,
    places: &mut HashMap<dom::Element<'d>, Place>,
) -> dom::Element<'d> {
    let copied = document.create_element(element.name.as_str());
    for (name, value) in &element.attributes {
        copied.set_attribute_value(name.as_str(), value);
    }
    places.insert(copied, place.clone());
    for (at, child) in element.children.iter().enumerate() {
        place.push(at);
        copied.append_child(copy(child, document, place, places));
        place.pop();
    }
    copied
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn tree() -> Element {
        Element::parse(
            "<cib><status>\
             <node_state id='1' crmd='online'><set><nvpair id='a' name='cookie' value='x:y'/></set></node_state>\
             <node_state id='2' crmd='offline'><set><nvpair id='b' name='master-db' value='10'/></set></node_state>\
             </status></cib>",
        )
        .unwrap()
    }

    #[test]
    fn xpath_selects_in_document_order() {
        let tree = tree();
        for (xpath, ids) in [
            (
                "//node_state[@crmd='online']//nvpair[@name=\"cookie\"]",
                "a",
            ),
            ("/cib/status/node_state[last()]", "2"),
            (
                "//nvpair[starts-with(@name, 'master-') and @value > 5]/../..",
                "2",
            ),
            ("//nvpair[@value='x:y']/ancestor::node_state", "1"),
            (
                "//nvpair[@id='b'] | //node_state[not(@crmd='offline')]",
                "1 b",
            ),
            ("//nvpair/@*", "a b"),
            ("//nosuch", ""),
        ] {
            let places = select(&tree, xpath).unwrap();
            let found: Vec<&str> = places
                .iter()
                .filter_map(|one| at(&tree, one).id())
                .collect();
            assert_eq!(found.join(" "), ids, "{xpath}");
        }
    }

    #[test]
    fn invalid_xpath_is_refused() {
        let (deep, negative) = ("(".repeat(1_000), format!("{}1", "-".repeat(1_999)));
        for xpath in [
            "",
            "//[",
            "//a:b",
            "//@a:b",
            "count(//a)",
            "//*[f()]",
            &deep,
            &negative,
        ] {
            assert!(select(&tree(), xpath).is_err(), "{xpath}");
        }
    }

    proptest! {
        #[test]
        fn no_xpath_panics(xpath in "(//?|set|@id|[.0-9:*|$é,' =-]|\\[|\\]|\\(|\\)|substring\\(|child::){0,12}") {
            let _ = select(&tree(), &xpath);
        }
    }
}
