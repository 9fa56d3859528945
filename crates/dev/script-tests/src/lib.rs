//! The tests of the scripts in `scripts/` are in `tests/`.
