//! The size of a member's database.

/// A smaller gain is not worth blocking a member.
const MIN_GAIN: u64 = 100_000_000;

/// The size of a member's database, in bytes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Space {
    /// The size of the file, which counts against the quota.
    pub size: u64,
    /// The part of the file that has data or history.
    pub in_use: u64,
    /// The size at which etcd refuses writes; 0 if it is unknown.
    pub quota: u64,
}

impl Space {
    /// Whether the file has reached 80% of the quota.
    pub fn is_nearly_full(self) -> bool {
        self.quota > 0 && self.size >= self.quota / 5 * 4
    }

    /// Whether a defragmentation would halve a large file, or free a tenth of a nearly full one.
    pub fn is_worth_defragmenting(self) -> bool {
        let gain = self.size.saturating_sub(self.in_use);
        gain >= MIN_GAIN.max(self.size / 2) || self.is_nearly_full() && gain >= self.size / 10
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_large_gain_or_a_nearly_full_member_is_worth_it() {
        for (size, in_use, expected) in [
            (90, 5, false),
            (400, 250, false),
            (400, 200, true),
            (1700, 1500, true),
            (1700, 1650, false),
        ] {
            let [size, in_use, quota] = [size, in_use, 2000].map(|it| it * 1_000_000);
            let space = Space {
                size,
                in_use,
                quota,
            };
            assert_eq!(space.is_worth_defragmenting(), expected, "{space:?}");
        }
    }
}
