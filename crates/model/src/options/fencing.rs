//! Parameters that tell the cluster how to use a fence device.

use super::OptionKind::{Boolean, Choice, Integer, Text, Time};
use super::{KnownOption, STAGGER, applied, ignored};

const TARGETS: &str = "name the device's nodes in `pcmk_host_list` or `pcmk_host_map`";
const TIMEOUT: &str = "use `pcmk_off_timeout`, or the cluster option `stonith-timeout`";
const STATUS: &str = "remove it: the power state is always read with the agent's `status` action";
const OFF: &str = "use `pcmk_off_action`: a reboot consists of `off`, a power state check and `on`";

/// Parameters that every fence device takes beside its agent's own.
#[rustfmt::skip]
pub const FENCING_PARAMETERS: &[KnownOption] = &[
    applied("pcmk_host_list", Text, "", "the nodes that the device can fence"),
    applied("pcmk_host_map", Text, "", "the device's name or outlet for each node (`n1:1;n2:2,3`)"),
    applied("pcmk_host_argument", Text, "port", "the agent's parameter that receives the target"),
    applied("pcmk_delay_base", Text, "0s", "fixed delay before fencing, optionally per node (`n1:5s;n2:0s`)"),
    applied("pcmk_delay_max", Time, "0s", "upper limit of the fixed plus a random delay"),
    applied("pcmk_reboot_action", Text, "reboot", "`off` leaves a fenced node powered off").only(&["reboot", "off"], OFF),
    applied("pcmk_reboot_timeout", Time, "", "default of `pcmk_off_timeout`"),
    applied("pcmk_reboot_retries", Integer, "2", "default of `pcmk_off_retries`"),
    applied("pcmk_off_action", Text, "off", "the agent's action to use for `off`"),
    applied("pcmk_off_timeout", Time, "", "timeout of `off`, in place of `stonith-timeout`"),
    applied("pcmk_off_retries", Integer, "2", "attempts of `off`"),
    applied("pcmk_on_action", Text, "on", "the agent's action to use for `on`"),
    applied("pcmk_on_timeout", Time, "", "timeout of `on`, in place of `stonith-timeout`"),
    applied("pcmk_status_timeout", Time, "", "timeout for reading the power state"),
    applied("pcmk_trust_success", Boolean, "false", "a successful `off` counts as a power-off, for an agent that cannot read the power state"),
    applied("pcmk_monitor_action", Text, "monitor", "the agent's action to use for `monitor`"),
    applied("pcmk_monitor_timeout", Time, "", "timeout of `monitor`, in place of the operation's"),
    applied("pcmk_monitor_retries", Integer, "1", "attempts of `monitor`"),
    ignored("pcmk_on_retries", Integer, "2", "remove it: a failed power-on is retried automatically; `quorate fence NODE --on` tries again"),
    ignored("pcmk_status_retries", Integer, "2", "remove it: after an `off` the power state is read repeatedly; `pcmk_off_retries` repeats both"),
    ignored("pcmk_status_action", Text, "", STATUS),
    ignored("pcmk_host_check", Choice(&["static-list", "dynamic-list", "status", "none"]), "", TARGETS),
    ignored("pcmk_list_action", Text, "", TARGETS),
    ignored("pcmk_list_timeout", Time, "", TARGETS),
    ignored("pcmk_list_retries", Integer, "", TARGETS),
    ignored("pcmk_action_limit", Integer, "1", STAGGER),
    ignored("pcmk_on_action_limit", Integer, "1", STAGGER),
    ignored("priority", Integer, "0", "use `fencing_topology` to order devices"),
    ignored("provides", Text, "", "use `meta provides=unfencing`"),
    ignored("stonith-timeout", Time, "60s", TIMEOUT),
    ignored("fencing-timeout", Time, "60s", TIMEOUT),
    ignored("pcmk_arg_map", Text, "", "use `pcmk_host_argument`"),
    ignored("pcmk_reboot_cmd", Text, "", "use `pcmk_reboot_action`"),
    ignored("pcmk_off_cmd", Text, "", "use `pcmk_off_action`"),
    ignored("pcmk_on_cmd", Text, "", "use `pcmk_on_action`"),
    ignored("pcmk_monitor_cmd", Text, "", "use `pcmk_monitor_action`"),
    ignored("pcmk_status_cmd", Text, "", STATUS),
    ignored("pcmk_list_cmd", Text, "", TARGETS),
];
