//! The short forms of ACL objects, such as `meta:db:target-role`, and the XPaths that they stand for.

/// The first words of all short forms.
const KINDS: [&str; 10] = [
    "cib",
    "location",
    "meta",
    "node",
    "nodeattr",
    "nodeutil",
    "params",
    "property",
    "status",
    "utilization",
];

/// The XPath of a short form.
pub(super) fn xpath(short: &str) -> Option<String> {
    let words: Vec<&str> = short.split(':').collect();
    let is = |attribute: &str, value: &str| format!("[@{attribute}='{value}']");
    let narrowed = |path: String, names: &[&str]| match names {
        [] => Some(path),
        [name] => Some(format!("{path}/nvpair{}", is("name", name))),
        _ => None,
    };
    let resource = |id: &str, part: &str| format!("//primitive{}/{part}", is("id", id));
    let node = |names: &[&str]| match names {
        [] => Some("//nodes/node".to_owned()),
        [name] => Some(format!("//nodes/node{}", is("uname", name))),
        _ => None,
    };
    let moved =
        |name: &str, id: &str| format!("//rsc_location[@id='cli-prefer-{name}' and @rsc='{id}']");
    match words[..] {
        _ if short.contains('\'') => None,
        ["cib"] => Some("/cib".to_owned()),
        ["status"] => Some("/cib/status".to_owned()),
        ["property", ref names @ ..] => {
            narrowed("//crm_config/cluster_property_set".to_owned(), names)
        }
        ["node", ref names @ ..] => node(names),
        ["nodeattr", ref names @ ..] => narrowed(node(&[])? + "/instance_attributes", names),
        ["nodeutil", ref names @ ..] => Some(node(names)? + "/utilization"),
        ["meta", id, ref names @ ..] => narrowed(resource(id, "meta_attributes"), names),
        ["params", id, ref names @ ..] => narrowed(resource(id, "instance_attributes"), names),
        ["utilization", id] => Some(resource(id, "utilization")),
        // The constraint that a move of the resource writes.
        ["location", id] => Some(moved(id, id)),
        ["location", name, id] => Some(moved(name, id)),
        _ => None,
    }
}

/// The short form that stands for an XPath. Its arguments are the quoted values, of which a location needs only the last.
pub(super) fn short(path: &str) -> Option<String> {
    let values: Vec<&str> = path.split('\'').skip(1).step_by(2).collect();
    let is_word = |value: &&str| !value.is_empty() && !value.contains([':', ' ', '"', '\\']);
    let forms = KINDS.into_iter().map(|kind| {
        let arguments = values.iter().skip(usize::from(kind == "location"));
        arguments.fold(kind.to_owned(), |form, value| form + ":" + value)
    });
    let mut forms = forms.filter(|_| values.iter().all(is_word));
    forms.find(|form| xpath(form).as_deref() == Some(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_short_form_is_found_again_from_its_path() {
        let forms = "cib status property property:a node node:n nodeattr nodeattr:a nodeutil nodeutil:n meta:r meta:r:a params:r \
            params:r:a utilization:r location:r";
        for form in forms.split_whitespace() {
            assert_eq!(short(&xpath(form).expect(form)).as_deref(), Some(form));
        }
        assert_eq!(
            xpath("meta:db:target-role").as_deref(),
            Some("//primitive[@id='db']/meta_attributes/nvpair[@name='target-role']")
        );
    }

    #[test]
    fn other_forms_and_paths_are_refused() {
        for form in [
            "meta",
            "cib:x",
            "node:a:b",
            "params:r:a:b",
            "meta:it's",
            "other",
        ] {
            assert_eq!(xpath(form), None, "{form}");
        }
        for path in [
            "//nodes",
            "//nodes/node[@uname='a b']",
            "//rsc_location[@id='cli-prefer-a' and @rsc='b']",
        ] {
            assert_eq!(short(path), None, "{path}");
        }
    }
}
