//! Tests of `nico-apiserver` over HTTP.
//!
//! A package of their own, because they are many and gain nothing from the optimisation that the
//! server gets for the tests of all the others.
