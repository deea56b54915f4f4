//! Orders the steps into a plan.
