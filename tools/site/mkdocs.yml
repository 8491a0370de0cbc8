# Run build.sh. The hook makes the paths in `nav` relative to the repository's root.
site_name: RaRegistry
docs_dir: ../../docs
use_directory_urls: false # A browser does not open index.html for a file:// directory.
hooks: [hook.py]
theme: {name: material, font: false} # The theme's fonts are remote.
plugins: [search: {separator: '[\s\-.:,;=()\[\]{}<>/"&?]+'}] # Finds names in code too.
extra_css: [tools/site/site.css]
nav:
  - Home: README.md
  - Learn: [docs/tutorial.md, docs/concepts.md, docs/recipes.md, docs/comparison.md,
      docs/performance.md]
  - Write programs: [docs/library.md, docs/actors.md, docs/messages.md, docs/discovery.md,
      docs/changing.md, docs/live.md, docs/embedding.md, docs/simulation.md, docs/python.md,
      docs/http.md]
  - Run a cluster: [docs/building.md, docs/installing.md, docs/operating.md, docs/kubernetes.md,
      docs/status-page.md, docs/tls.md, docs/accounts.md, docs/recovery.md, docs/upgrading.md,
      SECURITY.md]
  - Reference for programs: [docs/reference/cpp-details.md, docs/reference/python-api.md,
      docs/reference/http-api.md, docs/reference/actor-hosts.md, docs/reference/actor-patterns.md,
      docs/reference/name-release.md, docs/reference/embedded-nodes.md,
      docs/reference/simulation-details.md, docs/reference/elixir.md, docs/reference/limits.md]
  - Reference for operators: [docs/reference/registryctl.md, docs/reference/settings.md,
      docs/reference/metrics.md, docs/reference/troubleshooting.md, docs/reference/history.md,
      docs/reference/account-rules.md, docs/reference/tls-rules.md,
      docs/reference/recovery-rules.md, docs/reference/proxies.md, docs/reference/packages.md,
      docs/reference/versions.md]
  - Contribute: [ARCHITECTURE.md, CONTRIBUTING.md, docs/fault-suites.md,
      docs/internals/testing.md, docs/internals/operations.md, docs/internals/protocol.md,
      docs/internals/bounded-work.md]
  - CHANGELOG.md
