//! Last stage: which steps can run, and in which order.

mod schedule;

pub use schedule::{
    Cause, Change, Claim, Fact, FactId, Moment, Notice, Phase, Recurring, Relation, Schedule, Step,
    StepId, Task, Verb, Work,
};
