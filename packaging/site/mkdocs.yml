# The documentation site. `make docs` builds it into dist/site, which needs neither a web server nor a network.
site_name: LuneMQ
site_description: An MQTT broker with Lua hooks, SNMP and Graphite
docs_dir: ../../docs
site_dir: ../../dist/site
use_directory_urls: false
strict: true

theme:
  name: material
  custom_dir: theme
  font: false # the default fonts are loaded from the internet
  features: [navigation.sections, navigation.top, search.highlight]
  palette:
    - media: '(prefers-color-scheme: light)'
      scheme: default
      toggle: {icon: material/weather-night, name: Switch to dark mode}
    - media: '(prefers-color-scheme: dark)'
      scheme: slate
      toggle: {icon: material/weather-sunny, name: Switch to light mode}

hooks: [search.py]

markdown_extensions:
  - tables
  - pymdownx.superfences
  - toc:
      permalink: true
      # The same anchors as on a code host.
      slugify: !!python/object/apply:pymdownx.slugs.slugify {kwds: {case: lower}}

extra:
  generator: false
  # A search for one of these words lists the page first. Many other pages mention them too.
  keywords:
    guides/authentication.md: [ACL, password, permissions]
    guides/users.md: [users, roles, SCRAM]
    guides/cluster.md: [replica, replication, failover, quorum]
    guides/jwt.md: [JWT, JWKS, OIDC, OAuth, token]
    guides/backup.md: [backup, restore]
    guides/tls.md: [TLS, SSL, certificate, mTLS]
    guides/monitoring.md: [Prometheus, Graphite, SNMP, Grafana]
    guides/containers.md: [Docker, Podman, Compose]
    guides/kubernetes.md: [Helm]

nav:
  - Overview: index.md
  - Getting started:
      - getting-started/install.md
      - getting-started/tutorial.md
      - getting-started/sensors.md
  - Security:
      - guides/authentication.md
      - guides/users.md
      - guides/dynamic-security.md
      - guides/jwt.md
      - guides/ldap.md
      - guides/single-sign-on.md
      - guides/bans.md
      - guides/dashboard-access.md
      - guides/tls.md
      - guides/firewall.md
      - guides/hardening.md
      - guides/tenants.md
  - Deployment:
      - guides/systemd.md
      - guides/containers.md
      - guides/kubernetes.md
      - guides/cluster.md
      - guides/load-balancers.md
      - guides/sizing.md
      - guides/benchmark.md
  - Operations:
      - guides/dashboard.md
      - guides/command-line.md
      - guides/monitoring.md
      - guides/tracing.md
      - guides/custom-metrics.md
      - guides/dashboard-topics.md
      - guides/dashboard-clients.md
      - guides/dashboard-flows.md
      - runbooks.md
      - guides/troubleshooting.md
      - guides/backup.md
      - guides/upgrading.md
      - guides/replace-machine.md
      - guides/store-repair.md
  - Integration:
      - guides/lua.md
      - guides/dashboard-scripts.md
      - guides/timers.md
      - guides/codecs.md
      - guides/webhooks.md
      - guides/webassembly.md
      - guides/sinks.md
      - guides/sink-recipes.md
      - guides/kafka-source.md
      - guides/work-queues.md
      - guides/small-devices.md
      - guides/presence.md
      - guides/sparkplug.md
      - guides/bridges.md
      - guides/http-publish.md
      - guides/delayed-publish.md
      - guides/server-subscriptions.md
      - guides/share-strategies.md
      - guides/rewrite.md
      - guides/streams.md
      - guides/plugins.md
      - guides/embedding.md
  - Migration:
      - guides/from-vernemq.md
      - guides/from-mosquitto.md
      - guides/import-mosquitto.md
      - guides/from-emqx.md
  - Concepts:
      - concepts/sessions.md
      - concepts/identity.md
      - concepts/delivery.md
      - concepts/queues.md
      - concepts/spools.md
      - concepts/cluster-guarantees.md
      - concepts/shared-records.md
      - concepts/self-healing.md
      - concepts/testing.md
      - concepts/simulation.md
      - concepts/memory.md
      - concepts/ledger.md
      - concepts/performance.md
      - concepts/versions.md
  - Reference:
      - reference/settings.md
      - reference/lunemq.md
      - reference/lunemq-admin.md
      - reference/http-api.md
      - reference/hooks.md
      - reference/lua-api.md
      - reference/metrics.md
      - reference/alarms.md
      - reference/mib.md
      - reference/limits.md
      - reference/clients.md
      - reference/vernemq-defaults.md
      - reference/mosquitto-options.md
      - reference/emqx-settings.md
