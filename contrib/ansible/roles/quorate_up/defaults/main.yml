# The site file, on the host that the play addresses: usually localhost.
quorate_up_site: site.toml
# More arguments for `quorate up`, such as --sudo or --yes.
quorate_up_options: []
quorate_up_program: quorate
