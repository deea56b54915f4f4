//! Pairs the stops of a plan with its starts, into restarts and moves.

/// Stops and starts, paired. Each list keeps the order in which they were given.
#[derive(Debug, PartialEq, Eq)]
pub struct Paired<T> {
    /// A stop and a start of one resource on one node.
    pub restarts: Vec<(T, T)>,
    /// A stop and a start of one resource on two nodes.
    pub moves: Vec<(T, T)>,
    /// Stops that no start follows.
    pub stops: Vec<T>,
    /// Starts that follow no stop.
    pub starts: Vec<T>,
}

/// Pairs them. `place` gives the resource and the node of a stop or start.
pub fn pair<T: Copy, R: PartialEq, N: PartialEq>(
    mut stops: Vec<T>,
    mut starts: Vec<T>,
    place: impl Fn(T) -> (R, N),
) -> Paired<T> {
    let mut take = |is_restart: bool| {
        let mut pairs = Vec::new();
        stops.retain(|&stop| {
            let (resource, from) = place(stop);
            let follows = |&start: &T| {
                let (started, to) = place(start);
                started == resource && (to == from) == is_restart
            };
            let start = starts.iter().position(follows).map(|at| starts.remove(at));
            pairs.extend(start.map(|start| (stop, start)));
            start.is_none()
        });
        pairs
    };
    // Restarts first: the instances of a clone have one name.
    let restarts = take(true);
    let moves = take(false);
    Paired {
        restarts,
        moves,
        stops,
        starts,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_instance_that_stays_is_not_taken_for_one_that_moves() {
        let stops = vec![("web", "a"), ("web", "b"), ("old", "a")];
        let starts = vec![("new", "b"), ("web", "b"), ("web", "c")];
        let expected = Paired {
            restarts: vec![(("web", "b"), ("web", "b"))],
            moves: vec![(("web", "a"), ("web", "c"))],
            stops: vec![("old", "a")],
            starts: vec![("new", "b")],
        };
        assert_eq!(pair(stops, starts, |step| step), expected);
    }
}
