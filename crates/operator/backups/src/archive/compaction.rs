//! Estimates the size of etcd's database after a compaction and a defragmentation.
//!
//! The database is a B+ tree of bbolt, whose bucket `key` has the revisions in order. Free pages still contain old
//! records, and a stream cannot tell which pages are free. So each page is summarized, and the tree is walked at the end.

use std::collections::{HashMap, HashSet};
use std::hash::{BuildHasher, RandomState};

use prost::encoding::decode_varint;

/// The size of the header of a page, and of each of its elements.
const HEADER: usize = 16;
const BRANCH: usize = 1;
const LEAF: usize = 2;
const MAX_NODE_BYTES: usize = 64 << 20;

#[derive(Clone, Copy)]
enum Element {
    Child(usize),
    /// The hash of a key, and the size of its record, which is zero for a deletion.
    Revision(u64, u32),
}

/// The summary of the chunks of a database.
#[derive(Default)]
pub(super) struct Tree {
    unread: Vec<u8>,
    page_size: Option<usize>,
    pages: usize,
    root: usize,
    /// The nodes that continue in the next page, with their sizes.
    open: Vec<(usize, Vec<u8>)>,
    /// The elements, with the numbers of their pages.
    elements: Vec<(usize, Element)>,
    hasher: RandomState,
}

fn number(data: &[u8], start: usize, bytes: usize) -> Option<usize> {
    Some(
        data.get(start..start + bytes)?
            .iter()
            .rfold(0, |sum, it| sum << 8 | usize::from(*it)),
    )
}

impl Tree {
    pub(super) fn read(&mut self, chunk: &[u8]) {
        let mut unread = std::mem::take(&mut self.unread);
        unread.extend_from_slice(chunk);
        self.page_size = self
            .page_size
            .or_else(|| Some(number(&unread, 24, 4)?.clamp(4096, 1 << 16)));
        let mut pages = unread.chunks_exact(self.page_size.unwrap_or(usize::MAX));
        pages.by_ref().for_each(|it| self.read_page(it));
        self.unread = pages.remainder().to_vec();
    }

    fn read_page(&mut self, page: &[u8]) {
        let field = |start, bytes| number(page, start, bytes).unwrap_or_default();
        let size = (field(12, 4) + 1) * page.len();
        if self.pages == 0 {
            self.root = field(32, 8);
        } else if field(0, 8) == self.pages
            && matches!(field(8, 2), BRANCH | LEAF)
            && size <= MAX_NODE_BYTES
        {
            self.open.push((size, vec![]));
        }
        self.pages += 1;
        for (size, mut node) in std::mem::take(&mut self.open) {
            node.extend_from_slice(page);
            if node.len() < size {
                self.open.push((size, node));
                continue;
            }
            let first = self.pages - size / page.len();
            for index in 1..=number(&node, 10, 2).unwrap_or_default() {
                let element = self.element(&node, index * HEADER);
                self.elements.extend(element.map(|it| (first, it)));
            }
        }
    }

    fn element(&self, node: &[u8], start: usize) -> Option<Element> {
        if number(node, 8, 2)? == BRANCH {
            return number(node, start + 8, 8).map(Element::Child);
        }
        let field = |index: usize| number(node, start + 4 * index, 4);
        let (name, rest) = node.get(start + field(1)?..)?.split_at_checked(field(2)?)?;
        let value = rest.get(..field(3)?)?;
        if name == b"key" {
            return number(value, 0, 8).map(Element::Child);
        }
        let mut key = value.strip_prefix(b"\x0a")?;
        let length = usize::try_from(decode_varint(&mut key).ok()?).ok()?;
        let is_deletion = name.get(17) == Some(&b't');
        let size = if is_deletion {
            0
        } else {
            HEADER + name.len() + value.len()
        };
        Some(Element::Revision(
            self.hasher.hash_one(key.get(..length)?),
            size.try_into().ok()?,
        ))
    }

    /// Returns the size of the leaves that the last revision of each key needs.
    pub(super) fn compacted_bytes(mut self) -> u64 {
        self.elements.sort_by_key(|it| it.0);
        let (mut stack, mut seen) = (vec![self.root], HashSet::new());
        let (mut latest, mut order) = (HashMap::new(), 0_u32..);
        // The walk goes from the newest revision to the oldest.
        while let Some(page) = stack.pop().filter(|it| seen.insert(*it)) {
            let [start, end] = [page, page.saturating_add(1)]
                .map(|page| self.elements.partition_point(|it| it.0 < page));
            let siblings = stack.len();
            for (_, element) in self.elements[start..end].iter().rev() {
                match *element {
                    Element::Child(child) => stack.insert(siblings, child),
                    Element::Revision(key, size) => {
                        latest.entry(key).or_insert((order.next(), u64::from(size)));
                    }
                }
            }
        }
        let mut records = Vec::from_iter(latest.into_values().filter(|it| it.1 > 0));
        records.sort_unstable();
        // A defragmentation fills each leaf to 90%, but with at least two records.
        let page = self.page_size.unwrap_or(1) as u64;
        let (mut total, mut leaf, mut count) = (0, 0_u64, 0);
        for (_, size) in records.into_iter().rev() {
            if count >= 2 && leaf + size > page / 10 * 9 {
                (total, leaf, count) = (total + leaf.next_multiple_of(page), 0, 0);
            }
            (leaf, count) = (leaf + size, count + 1);
        }
        total + leaf
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;

    /// The first compaction leaves the records of deleted keys in free pages.
    const SCRIPT: &str = r#"
        etcd --listen-client-urls=unix://c:1 --advertise-client-urls=unix://c:1 --listen-peer-urls=unix://p:1 2>log &
        trap 'kill $!' EXIT
        ctl() { etcdctl --endpoints=unix://c:1 --dial-timeout=60s --command-timeout=60s "$@"; }
        put() { for key in $(seq "$2"); do head -c $((key * $3)) /dev/zero | ctl put "$1/$key"; done; }
        compact() { ctl compact --physical "$(ctl get none --write-out=fields | sed -n 's/"Revision" : //p')"; }
        put kept 40 2000; put freed 8 100000; ctl del --prefix freed; compact
        put kept 10 30000; put deleted 3 100000; ctl del --prefix deleted
        ctl snapshot save before; compact; ctl defrag; ctl snapshot save after
    "#;

    #[test]
    fn the_estimate_is_just_below_the_result_of_a_real_etcd() {
        if nico_requirements::find("etcd")
            .and(nico_requirements::find("etcdctl"))
            .is_none()
        {
            return nico_requirements::skip("etcd is not installed");
        }
        let directory = tempfile::tempdir().unwrap();
        let output = Command::new("sh")
            .args(["-ec", SCRIPT])
            .current_dir(&directory)
            .output()
            .unwrap();
        assert!(output.status.success(), "{output:?}");
        let [before, after] =
            ["before", "after"].map(|it| std::fs::read(directory.path().join(it)).unwrap());
        let mut tree = Tree::default();
        before.chunks(1000).for_each(|it| tree.read(it));
        let (estimate, real) = (tree.compacted_bytes(), after.len() as u64);
        assert!(before.len() > after.len() * 3 / 2);
        assert!(
            (real * 97 / 100..=real).contains(&estimate),
            "{estimate} {real}"
        );
    }
}
