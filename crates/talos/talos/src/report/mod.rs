//! Reports for people and programs: the state of the nodes, their hardware, and the plan as text.

pub mod inventory;
pub mod plan;
pub mod status;
