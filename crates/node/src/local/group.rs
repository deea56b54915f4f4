//! Who may use the socket: root, and the members of a group, as `/etc/group` and `/etc/passwd` have them.

/// The group whose members may administer the cluster.
pub const GROUP: &str = "quorate";

const GROUPS: &str = "/etc/group";
const USERS: &str = "/etc/passwd";

/// The number of the group, if the host has it.
pub fn number() -> Option<u32> {
    let groups = std::fs::read_to_string(GROUPS).ok()?;
    line(&groups)?.split(':').nth(2)?.parse().ok()
}

/// Whether the user that the kernel names on the other end of a connection may ask. `own` is whom the daemon runs as.
pub fn may_ask(uid: u32, gid: u32, own: u32) -> bool {
    // Read each time: who was taken out of the group is out at once. Without the files there is no group.
    let read = |path| std::fs::read_to_string(path).unwrap_or_default();
    is_allowed(uid, gid, own, &read(GROUPS), &read(USERS))
}

/// The name of a user who may use the socket, judged by the user's primary group and the group's members.
#[must_use]
pub fn permitted_user(uid: u32) -> Option<String> {
    let users = std::fs::read_to_string(USERS).unwrap_or_default();
    let wanted = uid.to_string();
    let mut entries = users.lines().map(|line| Vec::from_iter(line.split(':')));
    let entry = entries.find(|fields| fields.len() > 3 && fields[2] == wanted);
    let gid = entry.as_ref().and_then(|fields| fields[3].parse().ok());
    let name = entry.map_or(wanted.as_str(), |fields| fields[0]);
    let own = rustix::process::geteuid().as_raw();
    may_ask(uid, gid.unwrap_or(u32::MAX), own).then(|| name.to_owned())
}

fn is_allowed(uid: u32, gid: u32, own: u32, groups: &str, users: &str) -> bool {
    // The daemon of a test runs as an ordinary user.
    if uid == 0 || uid == own {
        return true;
    }
    let Some(line) = line(groups) else {
        return false;
    };
    let mut fields = line.split(':').skip(2);
    let number = fields.next().and_then(|n| n.parse::<u32>().ok());
    let members = fields.next().unwrap_or_default();
    number == Some(gid)
        || user(uid, users).is_some_and(|name| members.split(',').any(|member| member == name))
}

fn line(groups: &str) -> Option<&str> {
    let is_ours = |line: &&str| line.split(':').next() == Some(GROUP);
    groups.lines().find(is_ours)
}

fn user(uid: u32, users: &str) -> Option<&str> {
    let wanted = uid.to_string();
    let line = users
        .lines()
        .find(|line| line.split(':').nth(2) == Some(&wanted))?;
    line.split(':').next()
}

#[cfg(test)]
mod tests {
    use super::*;

    const USERS: &str = "root:x:0:0::/root:/bin/sh\nann:x:1000:1000::/:/bin/sh\nanna:x:1001:1001::/:/bin/sh\n\
                         bob:x:1002:990::/:/bin/sh\n";

    #[test]
    fn root_and_the_group_may_ask_and_nobody_else() {
        let groups = "quorate2:x:991:anna\nquorate:x:990:daemon,ann\nann:x:1000:\n";
        let may = |uid, gid| is_allowed(uid, gid, 0, groups, USERS);
        assert!(may(0, 0));
        assert!(may(1000, 1000), "ann is listed");
        assert!(may(1002, 990), "the group is bob's own");
        assert!(!may(1001, 1001), "anna is no ann");
        assert!(!may(1001, 991), "another group");
        assert!(!may(65534, 65534), "unknown to the host");
    }

    #[test]
    fn without_the_group_only_root_and_the_daemons_own_user_may() {
        for groups in ["", "quorate", "quorate:x:\n", "quorate:x::\nann:x:1000:"] {
            assert!(is_allowed(0, 0, 0, groups, USERS));
            assert!(is_allowed(1000, 1000, 1000, groups, USERS));
            assert!(!is_allowed(1000, 1000, 0, groups, USERS), "{groups}");
        }
    }
}
