//! The order of releases by their `needs`. Pure.

/// A release, and what it needs.
pub(super) struct Needy {
    /// `NAMESPACE/NAME`.
    pub name: String,
    /// As they are written, each with its place.
    pub needs: Vec<(String, String)>,
}

/// The positions of the releases: each after those that it needs, otherwise as they are written. `earlier` are the
/// releases of earlier files.
pub(super) fn sorted(releases: &[Needy], earlier: &[String]) -> Result<Vec<usize>, String> {
    let mut edges: Vec<Vec<(usize, &str)>> = Vec::new();
    for release in releases {
        let mut needed = Vec::new();
        for (need, place) in &release.needs {
            let full = full_name(&release.name, need);
            match releases.iter().position(|other| other.name == full) {
                Some(position) => needed.push((position, place.as_str())),
                None if earlier.contains(&full) => {}
                None => {
                    return Err(format!(
                        "{place}: {} needs {full}, but there is no such release",
                        release.name
                    ));
                }
            }
        }
        edges.push(needed);
    }
    let mut order = Vec::new();
    while let Some(first) = (0..releases.len()).find(|it| !order.contains(it)) {
        let mut way = vec![first];
        let mut at = first;
        while let Some((next, place)) = edges[at].iter().find(|(it, _)| !order.contains(it)) {
            if let Some(start) = way.iter().position(|it| it == next) {
                let cycle = way[start..]
                    .iter()
                    .chain([next])
                    .map(|it| releases[*it].name.as_str());
                let cycle = cycle.collect::<Vec<_>>().join(" → ");
                return Err(format!(
                    "{place}: releases have a dependency cycle: {cycle}"
                ));
            }
            at = *next;
            way.push(at);
        }
        order.push(at);
    }
    Ok(order)
}

/// A need is `[[CONTEXT/]NAMESPACE/]NAME`; the namespace is that of the release by default.
fn full_name(release: &str, need: &str) -> String {
    let mut parts = need.rsplit('/');
    let name = parts.next().unwrap_or_default();
    let namespace = parts
        .next()
        .or(release.split('/').next())
        .unwrap_or_default();
    format!("{namespace}/{name}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_release_comes_after_what_it_needs_and_a_cycle_is_named() {
        for (releases, expected) in [
            ("n/a; n/b; n/c", Ok(vec![0, 1, 2])),
            ("n/a c; m/b; n/c context/m/b n/earlier", Ok(vec![1, 2, 0])),
            (
                "n/a m/b; n/b",
                Err("here: n/a needs m/b, but there is no such release"),
            ),
            (
                "n/a b; n/b c; n/c b",
                Err("here: releases have a dependency cycle: n/b → n/c → n/b"),
            ),
            (
                "n/a a",
                Err("here: releases have a dependency cycle: n/a → n/a"),
            ),
        ] {
            let needy = releases.split("; ").map(|release| {
                let mut words = release.split(' ').map(str::to_owned);
                Needy {
                    name: words.next().unwrap(),
                    needs: words.map(|need| (need, "here".to_owned())).collect(),
                }
            });
            let order = sorted(&needy.collect::<Vec<_>>(), &["n/earlier".to_owned()]);
            assert_eq!(order, expected.map_err(str::to_owned), "{releases}");
        }
    }
}
