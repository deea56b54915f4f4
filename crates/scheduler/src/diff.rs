//! Lists the steps from the current state to the desired one.
