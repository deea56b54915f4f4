//! The kinds of sites that cases run on.

use std::fmt;

use clap::ValueEnum;

use crate::driver::Plan;
use crate::galera::Setup;
use crate::galera::stock::{self, Entry, Sst, Timers};
use crate::rabbitmq;
use crate::scenario::StoragePlan;
use crate::scenario::galera::GaleraPlan;
use crate::scenario::mysql::MysqlPlan;
use crate::scenario::openstack::OpenStackPlan;
use crate::scenario::rabbitmq::RabbitmqPlan;

/// Hosts, services and clients.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum, serde::Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum SiteKind {
    /// The `mariadb` blueprint.
    #[value(alias = "mariadb")]
    Database,
    /// The `mariadb` blueprint without fence devices.
    DatabaseUnfenced,
    /// The `openstack` blueprint with Keystone as its only API.
    Keystone,
    /// The `mariadb` blueprint on three rented servers in three zones, without a virtual address.
    Rented,
    /// The same with Keystone, on two controllers and a tiebreaker.
    RentedKeystone,
    /// A whole cloud.
    Openstack,
    /// MariaDB on a shared disk with Debian's agents, and a witness.
    SharedDisk,
    /// MariaDB on a shared disk with two servers alone.
    SharedDiskPair,
    /// Galera with Debian's agents.
    DebianGalera,
    /// RabbitMQ with Debian's agents.
    DebianRabbitmq,
    /// The `shared-disk-mysql` blueprint in virtual machines.
    Vm,
    /// Two servers with SBD in virtual machines.
    VmPair,
}

impl fmt::Display for SiteKind {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let value = self.to_possible_value().expect("no kind is skipped");
        formatter.write_str(value.get_name())
    }
}

impl SiteKind {
    pub(crate) fn plan(self) -> Box<dyn Plan> {
        let galera = |setup| Box::new(GaleraPlan { site: self, setup });
        match self {
            Self::Database
            | Self::DatabaseUnfenced
            | Self::Keystone
            | Self::Rented
            | Self::RentedKeystone => galera(Setup::Site),
            Self::DebianGalera => galera(Setup::Stock(stock::Options {
                sst: Sst::Rsync,
                entry: Entry::Proxy,
                timers: Timers::Default,
            })),
            Self::Openstack => Box::new(OpenStackPlan {
                has_compute: true,
                ..OpenStackPlan::default()
            }),
            Self::SharedDisk | Self::SharedDiskPair => Box::new(MysqlPlan {
                has_witness: self == Self::SharedDisk,
                retries_fence_devices: true,
                ..MysqlPlan::default()
            }),
            Self::DebianRabbitmq => Box::new(RabbitmqPlan(rabbitmq::Setup::default())),
            Self::Vm | Self::VmPair => Box::new(StoragePlan {
                has_witness: self == Self::Vm,
            }),
        }
    }

    /// What runs where.
    pub(crate) fn title(self) -> String {
        let help = self
            .to_possible_value()
            .and_then(|value| value.get_help().map(ToString::to_string));
        help.unwrap_or_default().replace('`', "")
    }

    /// How long a node may be silent. Busy or emulated hosts need longer.
    pub(crate) fn detection_ms(self) -> u64 {
        match self {
            Self::Keystone | Self::RentedKeystone | Self::Openstack => 3000,
            Self::Vm | Self::VmPair => 5000,
            _ => 1000,
        }
    }
}
