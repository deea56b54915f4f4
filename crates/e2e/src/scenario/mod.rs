//! The scenarios. Each has a plan with its hosts, its set-up and its table of faults, a workload, and checks of its own.

pub mod galera;
pub mod mysql;
pub mod openstack;
pub mod rabbitmq;
mod storage;

pub(crate) use self::storage::StoragePlan;
pub use self::storage::backups::restore_shared_disks;
pub use self::storage::import::import_onto_shared_disks;

#[cfg(test)]
mod tests {
    use super::galera::GaleraPlan;
    use super::mysql::{MysqlPlan, SECONDS};
    use super::openstack::OpenStackPlan;
    use super::rabbitmq::RabbitmqPlan;
    use super::*;
    use crate::driver::Plan;
    use crate::fault::Fault;

    #[test]
    fn every_fault_has_a_scenario_in_which_its_name_is_unique() {
        let lists = [
            [MysqlPlan::default().faults(), SECONDS.to_vec()].concat(),
            GaleraPlan(crate::galera::Setup::Site).faults(),
            RabbitmqPlan(crate::rabbitmq::Setup::default()).faults(),
            OpenStackPlan::default().faults(),
            StoragePlan { has_witness: true }.faults(),
            StoragePlan { has_witness: false }.faults(),
        ];
        for fault in Fault::ALL {
            assert!(lists.iter().any(|list| list.contains(fault)), "{fault:?}");
        }
        for list in &lists {
            for fault in list {
                let namesakes = list.iter().filter(|other| other.name() == fault.name());
                assert_eq!(namesakes.count(), 1, "{fault:?}");
            }
        }
    }
}
