//! Tags and templates: names for several resources.

use super::{Element, Maker};

impl Maker<'_> {
    /// A tag over some of the resources, now and then.
    pub(super) fn tags(&mut self) -> Option<Element> {
        if self.tops.len() < 2 || !self.dice.chance(15) {
            return None;
        }
        let some = self.tops.iter().take(1 + self.dice.below(3));
        let references = some.map(|t| Element::new("obj_ref").with("id", &t.id));
        let tag = Element::new("tag")
            .with("id", "tagged")
            .containing(references);
        self.groups.push("tagged".to_owned());
        Some(Element::new("tags").containing([tag]))
    }

    /// Takes the class and some of the rest of a primitive into a template.
    pub(super) fn move_into_template(&mut self, primitive: &mut Element) {
        let id = format!("template-{}", primitive.attribute("id").unwrap_or_default());
        let mut template = Element::new("template").with("id", &id);
        let all = std::mem::take(&mut primitive.attributes).into_iter();
        let (own, taken): (Vec<_>, Vec<_>) = all.partition(|(name, _)| name == "id");
        primitive.attributes = own;
        template.attributes.extend(taken);
        primitive.set("template", &id);
        if self.dice.chance(50) && !primitive.children.is_empty() {
            template.children.push(primitive.children.remove(0));
        }
        self.templates.push(template);
        self.groups.push(id);
    }
}
