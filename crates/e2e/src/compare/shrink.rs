//! Cuts a generated case down to what shows a difference.

use quorate_model::xml::Element;

/// Elements in document order, the element itself first.
fn count(tree: &Element) -> usize {
    1 + tree.children.iter().map(count).sum::<usize>()
}

fn nth(tree: &mut Element, mut n: usize) -> Option<&mut Element> {
    if n == 0 {
        return Some(tree);
    }
    n -= 1;
    for child in &mut tree.children {
        let size = count(child);
        if n < size {
            return nth(child, n);
        }
        n -= size;
    }
    None
}

fn without(tree: &Element, mut n: usize) -> Option<Element> {
    let mut out = tree.clone();
    if n == 0 {
        return None;
    }
    let mut at = &mut out;
    loop {
        n -= 1;
        let mut into = None;
        for (ix, child) in at.children.iter().enumerate() {
            let size = count(child);
            if n < size {
                into = Some(ix);
                break;
            }
            n -= size;
        }
        let ix = into?;
        if n == 0 {
            at.children.remove(ix);
            return Some(out);
        }
        at = &mut at.children[ix];
    }
}

/// Long lists first: half of the children at once, then a quarter, and so on.
fn cut_in_halves(
    tree: &mut Element,
    still: &mut impl FnMut(&Element) -> bool,
    tries: &mut usize,
    tries_max: usize,
) {
    let mut at = 0;
    while at < count(tree) {
        let mut size = nth(tree, at).map_or(0, |e| e.children.len()) / 2;
        while size > 1 && *tries < tries_max {
            let mut from = 0;
            while *tries < tries_max {
                let mut less = tree.clone();
                let Some(list) = nth(&mut less, at).map(|e| &mut e.children) else {
                    break;
                };
                if from >= list.len() {
                    break;
                }
                list.drain(from..(from + size).min(list.len()));
                *tries += 1;
                if still(&less) {
                    *tree = less;
                } else {
                    from += size;
                }
            }
            size /= 2;
        }
        at += 1;
    }
}

/// Cuts away what can go while `still` holds: elements first, then attributes.
pub fn shrunk(
    mut tree: Element,
    mut still: impl FnMut(&Element) -> bool,
    tries_max: usize,
) -> Element {
    let mut tries = 0;
    cut_in_halves(&mut tree, &mut still, &mut tries, tries_max);
    let mut progress = true;
    while progress && tries < tries_max {
        progress = false;
        let mut n = 1;
        while n < count(&tree) && tries < tries_max {
            tries += 1;
            match without(&tree, n) {
                Some(less) if still(&less) => {
                    tree = less;
                    progress = true;
                }
                _ => n += 1,
            }
        }
        for n in 0..count(&tree) {
            let mut at = 0;
            while tries < tries_max {
                let mut less = tree.clone();
                let Some(element) = nth(&mut less, n) else {
                    break;
                };
                // Results have a score of attributes that hardly ever matter.
                if element.name.starts_with("lrm") || element.name == "node_state" {
                    break;
                }
                if at >= element.attributes.len() {
                    break;
                }
                if matches!(element.attributes[at].0.as_str(), "id" | "uname" | "name") {
                    at += 1;
                    continue;
                }
                element.attributes.remove(at);
                tries += 1;
                if still(&less) {
                    tree = less;
                    progress = true;
                } else {
                    at += 1;
                }
            }
        }
    }
    tree
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn what_matters_is_left() {
        let tree = Element::new("a").containing([
            Element::new("b").with("x", 1).with("y", 2),
            Element::new("c").containing([Element::new("d").with("z", 3), Element::new("e")]),
        ]);
        let left = shrunk(
            tree,
            |t| t.text().contains("z=") && t.text().contains("<b"),
            1000,
        );
        assert_eq!(
            left.text(),
            "<a>\n  <b/>\n  <c>\n    <d z=\"3\"/>\n  </c>\n</a>\n"
        );
    }
}
