//! Resources that nodes come with: bundles, remote nodes, guests.

use super::{Element, Kind, Maker, Top};

impl Maker<'_> {
    /// Containers, alone or with something in each.
    pub(super) fn bundle(&mut self, n: usize) -> Element {
        let id = format!("b{n}");
        let filled = self.dice.chance(75);
        let promotable = filled && self.dice.chance(50);
        let mut container = Element::new("docker")
            .with("image", "x")
            .with("replicas", 1 + self.dice.below(3));
        if promotable {
            container.set("promoted-max", 1);
        }
        if self.dice.chance(10) {
            container.set("replicas-per-host", 2);
        }
        let mut out = Element::new("bundle").with("id", &id);
        let metas = self.metas(&[
            ("target-role", &["Stopped", "Slave"], 5),
            ("is-managed", &["false"], 3),
            ("priority", &["5"], 5),
        ]);
        out.children.extend(self.set("meta_attributes", &metas));
        out.children.push(container);
        if filled {
            let network = Element::new("network").with("control-port", 9999);
            let addresses = self.dice.chance(50);
            out.children.push(if addresses {
                network.with("ip-range-start", format!("10.0.{n}.1"))
            } else {
                network
            });
            let kind = if promotable {
                Kind::Promotable
            } else {
                Kind::Plain
            };
            let inner = self.primitive(&format!("c{n}in"), kind);
            out.children.push(inner);
        }
        self.tops.push(Top {
            members: vec![id.clone()],
            id,
            promotable,
            clone: true,
        });
        out
    }

    pub(super) fn remote_node(&mut self, n: usize) -> Element {
        let id = format!("r{n}");
        self.remote.push(id.clone());
        self.tops.push(Top {
            id: id.clone(),
            promotable: false,
            clone: false,
            members: vec![id.clone()],
        });
        let mut out = Element::new("primitive")
            .with("id", &id)
            .with("class", "ocf")
            .with("provider", "pacemaker")
            .with("type", "remote");
        if self.dice.chance(25) {
            out.children.extend(self.set(
                "instance_attributes",
                &[("reconnect_interval".to_owned(), "60s".to_owned())],
            ));
        }
        let op = Element::new("op")
            .with("id", format!("{id}-m"))
            .with("name", "monitor")
            .with("interval", "30s");
        out.children
            .push(Element::new("operations").containing([op]));
        out
    }

    pub(super) fn guest(&mut self, n: usize) -> Element {
        let id = format!("vm{n}");
        let guest = format!("guest{n}");
        self.remote.push(guest.clone());
        let mut out = self.primitive(&id, Kind::Plain);
        out.children.retain(|c| c.name != "meta_attributes");
        let mut pairs = vec![("remote-node".to_owned(), guest)];
        if self.dice.chance(20) {
            pairs.push(("allow-migrate".to_owned(), "true".to_owned()));
        }
        let set = self.set("meta_attributes", &pairs);
        out.children.splice(0..0, set);
        self.tops.push(Top {
            id: id.clone(),
            promotable: false,
            clone: false,
            members: vec![id],
        });
        out
    }
}
