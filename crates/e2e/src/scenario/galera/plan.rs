//! The hosts and the set-up of Galera.

use std::path::Path;

use quorate_lab::{Lab, LabError, LabOptions};

use super::GaleraScenario;
use crate::case::SiteKind;
use crate::cluster::Quorate;
use crate::driver::{Context, Done, Plan, Scenario, lab_options};
use crate::galera::{CONTROLLERS, Services, Setup, Site, TIEBREAKER, rented, stock};
use crate::packages;
use crate::wait::failure;

/// Galera on two controllers with a tiebreaker.
pub(crate) struct GaleraPlan {
    pub site: SiteKind,
    pub setup: Setup,
}

impl GaleraPlan {
    fn services(&self) -> Services {
        match self.site {
            SiteKind::Keystone | SiteKind::RentedKeystone => Services::Keystone,
            _ => Services::Database,
        }
    }

    fn is_rented(&self) -> bool {
        matches!(self.site, SiteKind::Rented | SiteKind::RentedKeystone)
    }
}

impl Plan for GaleraPlan {
    fn site(&self) -> SiteKind {
        self.site
    }

    fn packages(&self) -> Vec<&'static str> {
        match self.setup {
            Setup::Site => [packages::LAB, packages::SITE, &["python3", "haproxy"]].concat(),
            Setup::Stock(_) => [packages::LAB, packages::MYSQL, packages::GALERA].concat(),
        }
    }

    fn lab(&self, name: &str, program: &Path) -> LabOptions {
        match self.setup {
            Setup::Site if self.is_rented() => {
                rented::hosts(name, self.services(), rented::DELAY_MS)
            }
            Setup::Site => Site::hosts(name),
            Setup::Stock(_) => {
                lab_options(name, &[CONTROLLERS[0], CONTROLLERS[1], TIEBREAKER], program)
            }
        }
    }

    fn restore(
        &self,
        options: &LabOptions,
        program: &Path,
        detection_ms: u64,
    ) -> Result<Lab, LabError> {
        match self.setup {
            Setup::Site if self.is_rented() => {
                rented::restore(options, program, self.services(), detection_ms)
            }
            Setup::Site => Site::restore(options, program, self.services(), detection_ms),
            Setup::Stock(_) => Lab::up(options),
        }
    }

    fn set_up(&self, context: &Context<'_>, then: &mut dyn FnMut(&mut dyn Scenario)) -> Done {
        let lab = context.lab;
        if let Setup::Stock(options) = self.setup {
            (context.say)("bringing up the first database as documented");
            stock::prepare(lab.hosts(), options)?;
            (context.say)("forming the cluster");
            let cluster =
                context.form(&CONTROLLERS, &stock::configuration(lab.hosts(), options))?;
            then(&mut GaleraScenario::with_stock_agents(lab, &*cluster)?);
            return Ok(());
        }
        let site = Site::open(lab, context.program)?;
        if !site.workstation.path("site.toml").exists() {
            (context.say)("quorate blueprint, and quorate up site.toml");
            site.write(self.services(), context.detection_ms)?;
            site.up()?;
        }
        if self.site == SiteKind::DatabaseUnfenced {
            site.workstation.remove_table("# The BMCs' password")?;
            site.workstation.build()?;
            if lab.hosts()[0]
                .run(["quorate", "show"])?
                .contains("stonith:")
            {
                return Err(failure("`up` has left a fence device"));
            }
        }
        let _balancer = rented::Balancer::start(&site.workstation)?;
        let servers = if self.is_rented() {
            rented::servers(self.services())
        } else {
            CONTROLLERS.into()
        };
        let cluster = Quorate::attach(lab, &servers)?;
        then(&mut GaleraScenario::on_site(
            lab,
            &cluster,
            context.program,
        )?);
        Ok(())
    }
}
