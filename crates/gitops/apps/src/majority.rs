//! Votes among examples.

use serde_json::{Map, Value};

/// The most frequent vote; of equally frequent ones the first.
pub(crate) fn most_frequent<T: PartialEq>(votes: impl IntoIterator<Item = T>) -> Option<T> {
    let winner = tally(votes)
        .into_iter()
        .rev()
        .max_by_key(|(_, count)| *count);
    winner.map(|(vote, _)| vote)
}

/// The items that more than half of the lists have, in the order of their first appearance.
pub(crate) fn in_most<T: PartialEq>(lists: Vec<Vec<T>>) -> Vec<T> {
    let voters = lists.len();
    let counts = tally(lists.into_iter().flatten()).into_iter();
    let most = counts.filter(|(_, count)| count * 2 > voters);
    most.map(|(item, _)| item).collect()
}

fn tally<T: PartialEq>(votes: impl IntoIterator<Item = T>) -> Vec<(T, usize)> {
    let mut counts: Vec<(T, usize)> = Vec::new();
    for vote in votes {
        match counts.iter_mut().find(|(known, _)| *known == vote) {
            Some((_, count)) => *count += 1,
            None => counts.push((vote, 1)),
        }
    }
    counts
}

/// The fields that more than half of the mappings have, at any depth, each with its most frequent value.
pub(crate) fn consensus(values: &[&Value]) -> Value {
    let mappings: Vec<_> = values.iter().filter_map(|it| it.as_object()).collect();
    if mappings.len() * 2 <= values.len() {
        return most_frequent(values).map_or(Value::Null, |value| (*value).clone());
    }
    let mut keys = in_most(mappings.iter().map(|it| it.keys().collect()).collect());
    let complete = mappings
        .iter()
        .map(|mapping| Vec::from_iter(mapping.keys().filter(|key| keys.contains(key))))
        .filter(|order| order.len() == keys.len());
    keys = most_frequent(complete).unwrap_or(keys);
    let fields = keys.into_iter().map(|key| {
        let values: Vec<_> = mappings.iter().filter_map(|it| it.get(key)).collect();
        (key.clone(), consensus(&values))
    });
    Value::Object(Map::from_iter(fields))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fields::parse;

    #[test]
    fn a_field_needs_more_than_half_of_the_votes() {
        for (examples, expected) in [
            (&["{a: 1, b: 1}", "{a: 2}"][..], "{a: 1}"),
            (&["{a: 1}", "{b: 1, a: 2}", "{b: 1, a: 2}"], "{b: 1, a: 2}"),
            (&["{a: {b: 1, c: 1}}", "{a: {b: 1}}", "{}"], "{a: {b: 1}}"),
            (&["{a: [1]}", "{a: [2]}", "{a: [2]}"], "{a: [2]}"),
        ] {
            let examples: Vec<_> = examples.iter().map(|text| parse(text)).collect();
            let found = consensus(&Vec::from_iter(&examples));
            assert_eq!(found.to_string(), parse(expected).to_string());
        }
    }
}
