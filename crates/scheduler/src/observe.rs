//! Reads the current state from the recorded history.
