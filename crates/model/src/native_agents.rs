//! The names of the native agents. The packaging task compiles this file too.

/// The agents of the provider `quorate` that are part of the executable.
pub const NATIVE_AGENTS: [&str; 9] = [
    "mariadb",
    "galera",
    "galera-writer",
    "galera-route",
    "address-drain",
    "address-hook",
    "address-probe",
    "entrance",
    "address",
];
