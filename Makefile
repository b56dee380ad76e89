# LuneMQ: `make` prints what there is.
GO      ?= go
GOFLAGS ?= -trimpath
# With its traces gRPC links html/template, which makes lunemq a quarter larger.
TAGS     = grpcnotrace
# The same flags for all, so that what one target has compiled serves the next.
export GOFLAGS += -tags=$(TAGS)
export CGO_ENABLED ?= 0
VERSION ?= $(shell git describe --tags --match 'v[0-9]*' --always --dirty 2>/dev/null || echo unknown)
LDFLAGS  = -s -w -X main.version=$(VERSION) -X github.com/lunemq/lunemq/cmd/internal/version.version=$(VERSION)
# Profile-guided optimization compiles most of this module a second time, so it is off for targets that build only to test.
OPTIMIZED = build run cluster bench% packages packages-test binaries image image-test release release-test \
  acceptance $(addprefix acceptance-,packages containers release platforms)
export PGO ?= $(if $(filter $(OPTIMIZED),$(MAKECMDGOALS)),on,off)
TOOLS    = $(GO) tool -modfile=.ci/tools.mod
# Packages to test at a time: many tests wait, so that twice the processors are busy.
WAITING  = $(shell expr 2 \* $$(getconf _NPROCESSORS_ONLN))
# The kit for WebAssembly authors and the plugins that use it are modules of their own, which ./... leaves out.
WASM_MODULES = scripts/wasm scripts/examples/wasm/first scripting/engine/testdata/policy
HEAVY    = flock -o $${TMPDIR:-/tmp}/lunemq-heavy.lock
# $(call packages_with,PREFIX) lists the packages whose tests have a function that starts with PREFIX, as ./DIR/.
packages_with = $(sort $(dir $(shell grep -rl --exclude-dir=node_modules --include='*_test.go' '^func $(1)' \
  $(filter-out ./dist ./data,$(patsubst %/,./%,$(filter %/,$(wildcard */)))))))

.PHONY: help
help: ## print this help
	@awk -F ':.*## ' '/^[a-z-]+:.*## / {printf "  make %-21s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

# Go before 1.21 cannot even read go.mod.
.PHONY: toolchain
toolchain:
	@$(GO) list -m >/dev/null 2>&1 || { echo "LuneMQ needs Go $$(sed -n 's/^go //p' go.mod) or later, and here is $$($(GO) version 2>/dev/null || echo none); see https://go.dev/doc/install" >&2; exit 1; }

NPM     ?= npm
BUNDLE   = broker/plugins/dashboard/bundle/codemirror.js
NPM_DONE = packaging/dashboard/node_modules/.package-lock.json
# For builds that can do without the bundle. By default npm retries an unreachable registry for minutes.
NPM_ONCE = npm_config_fetch_retries=0 npm_config_fetch_timeout=15000

.PHONY: dashboard
dashboard: $(BUNDLE) ## bundle the dashboard's script editor (CodeMirror) for the next build; it needs Node.js 26 or later and npm

$(NPM_DONE): packaging/dashboard/package-lock.json
	cd packaging/dashboard && $(NPM) ci --include=dev --prefer-offline

$(BUNDLE): $(NPM_DONE) packaging/dashboard/build.js packaging/dashboard/codemirror.js
	node packaging/dashboard/build.js

.PHONY: build
build: toolchain ## build lunemq, lunemq-admin and lunemq-bench into dist/
	@command -v $(NPM) >/dev/null && $(NPM_ONCE) $(MAKE) -s dashboard >/dev/null 2>&1 || \
	  { rm -f $(BUNDLE); echo 'the dashboard gets a plain script editor; CodeMirror needs Node.js, npm and its registry, and "make dashboard" shows what is missing'; }
	@echo 'compiling; the first time this takes a few minutes'
	@$(GO) build -v $$(packaging/pgo/flags) $$(packaging/cmp/flags) -ldflags '$(LDFLAGS)' -o dist/ ./cmd/...

.PHONY: run
run: build ## build and start the broker with conf/quickstart.conf
	dist/lunemq serve --conf conf/quickstart.conf

.PHONY: cluster
cluster: build ## build and start a cluster of three nodes on this machine; Ctrl-C stops it
	@packaging/local-cluster

# The tests of these packages start the whole program, and each takes six seconds to link.
WHOLE_PROGRAM = $(addprefix %/cmd/e2e/,monitor mosquitto operate scripts security)
TESTED = $(if $(E2E),./...,$(filter-out $(WHOLE_PROGRAM),$(shell $(GO) list -find ./...)))

.PHONY: test
test: ## the fast tests: Go and loopback only, three minutes on two cores once compiled; E2E=1 adds those of the whole program
	@GOGC=400 $(GO) test -vet=off -p $$((2 * $(WAITING))) $(TESTED) # vet is part of make check; here it would analyse all libraries first
	$(GO) -C scripts/wasm test -vet=off ./...

.PHONY: test-long
test-long: ## the same tests with all seeds and cases, and those that are too slow for make test
	$(HEAVY) env TEST_LONG=1 $(GO) test -vet=off -count=1 -timeout 25m -p $(WAITING) ./...

.PHONY: check
check: E2E = 1
check: lint test ## what must pass before a commit: format, vet, linters, tests

.PHONY: lint
lint: ## format, vet and linters, also of the files with the tag integration
	@bad=$$(gofmt -l $$(git ls-files '*.go')); test -z "$$bad" || { echo "gofmt would change: $$bad"; exit 1; }
	GOGC=400 $(GO) vet -tags integration,$(TAGS) ./...
	$(TOOLS) staticcheck -tags integration,$(TAGS) ./...
	$(GO) mod tidy -diff
	for dir in $(WASM_MODULES); do GOOS=wasip1 GOARCH=wasm $(GO) -C $$dir vet -unsafeptr=false ./... && $(GO) -C $$dir mod tidy -diff || exit 1; done # the broker passes addresses as integers

.PHONY: deadcode
deadcode: ## fail for functions that no program and no test can reach; it needs several GB of memory
	@dead=$$($(HEAVY) $(TOOLS) deadcode -test -tags integration,$(TAGS) ./...) && \
	  ! echo "$$dead" | grep -v -e '^$$' -e 'func: Example' # an example without output is compiled, but not run

.PHONY: lint-workflows
lint-workflows: ## check the GitHub Actions workflow; it needs actionlint
	actionlint

# What a new machine has to do once. With fewer garbage collections the compiler is faster.
.PHONY: compile
compile:
	GOGC=400 $(GO) list -export -test -deps ./... >/dev/null

.PHONY: generate
generate: ## regenerate what is derived: docs/reference, manual pages, completions, the MIB, and packaging/ for carbon, Graphite, Grafana, Prometheus
	$(GO) test -vet=off ./cmd/lunemq -run 'Manual|Published' -rewrite
	$(GO) test -vet=off ./cmd/e2e/scripts -run Stubs -rewrite-stubs
	$(GO) test -vet=off ./telemetry/shipped -run Files -rewrite
	$(GO) test -vet=off ./telemetry/metric -run NumbersStay -rewrite
	$(GO) test -vet=off ./telemetry/snmp/mib -run 'Shipped|Objects' -rewrite

SITE ?= dist/site
.PHONY: docs
docs: ## build the documentation site, with search, into dist/site; it needs Debian's mkdocs-material
	@command -v mkdocs >/dev/null || { echo 'make docs needs MkDocs with the Material theme: apt-get install mkdocs-material' >&2; exit 1; }
	PYTHONDONTWRITEBYTECODE=1 mkdocs build --config-file packaging/site/mkdocs.yml --site-dir $(abspath $(SITE))
	@echo 'Open $(SITE)/index.html'
	@echo "module site" > $(SITE)/go.mod # keeps the copies of Go files out of ./...

.PHONY: screenshot
screenshot: dashboard ## write docs/dashboard.png after five minutes of traffic in a local cluster; it needs chromium
	$(GO) test -tags integration,$(TAGS) ./cmd/e2e/guides -run '^TestScreenshot$$' -count=1 -timeout 20m -args -screenshot $(CURDIR)/docs/dashboard.png

SHOTS ?= dist/screenshots
.PHONY: screenshots
screenshots: build ## write all views and dialogs of the dashboard to SHOTS (dist/screenshots), at 1440 and 390 pixels, light and dark; it needs chromium
	@mkdir -p $(SHOTS)
	SHOTS=$(abspath $(SHOTS)) $(GO) test -tags integration,$(TAGS) ./cmd/e2e/dashboard -run '^Test(Screenshots|Acceptance_DashboardTasks)$$' -count=1 -timeout 40m

.PHONY: explain
explain: ## 100 thousand random cases: what lunemq-admin explain says is what the broker then does
	$(HEAVY) $(GO) test ./scripting/engine -run Explain_Agrees -count=1 -timeout 15m -v -explain.cases 100000 -explain.seed $${SEED:-1}

PROGRAMS ?= 100000
.PHONY: lua-differences
lua-differences: ## PROGRAMS (100000) random Lua programs from SEED (1) on print the same here and in Debian's lua5.1
	$(HEAVY) $(GO) test -tags integration,$(TAGS) ./scripting/lua/sandbox -run '^TestAcceptance_Differences$$' -count=1 -timeout 60m -v -args -lua.programs $(PROGRAMS) -lua.seed $${SEED:-1}

.PHONY: packages
packages: ## deb, rpm and tar.gz for amd64 and arm64 into dist/packages; SIGNING_KEY=FILE signs them
	GO=$(GO) packaging/build

.PHONY: binaries
binaries: ## tar.gz with static programs for armv7 and riscv64 into dist/binaries
	GO=$(GO) OUT=dist/binaries ARCHS='armv7 riscv64' KINDS= packaging/build

.PHONY: packages-test
packages-test: ## install, use, upgrade and remove those packages, as root: in this Debian and in one that boots; QUICK=1: without linters, second build and upgrade
	packaging/test

.PHONY: image
image: ## the container image for amd64, arm64 and armv7 into dist/image, without a container engine
	GO=$(GO) packaging/image/build

.PHONY: image-test
image-test: ## follow docs/guides/containers.md with that image, as root; QUICK=1: without a second build
	packaging/image/test

.PHONY: helm
helm: ## the Helm chart, checked and packed into dist/helm; it needs helm
	packaging/helm/build

.PHONY: helm-template-test
helm-template-test: ## check what helm renders from that chart; it needs the image
	$(GO) test -vet=off -tags integration,$(TAGS) -skip '^TestKubernetes$$' -count=1 ./packaging/helm

.PHONY: helm-test
helm-test: ## follow docs/guides/kubernetes.md with that chart and the image, and restart, lose and scale pods, as root; it needs kube-apiserver, kube-controller-manager, kube-scheduler, kubectl and helm
	$(HEAVY) env MONITORS="$$($(GO) mod download -json github.com/prometheus-operator/prometheus-operator@v0.86.1 | jq -r .Dir)" \
	  $(GO) test -tags integration,$(TAGS) ./packaging/helm -count=1 -timeout 10m -v

.PHONY: release
release: ## all files of release VERSION=1.2.0 into dist/release, signed with the key in the file SIGNING_KEY
	GO=$(GO) packaging/release/build '$(VERSION)'

.PHONY: release-test
release-test: ## follow the README.md of such a release, as root: apt, dnf, containers and the archive
	packaging/release/test

# The packages in which goroutines share the most. The state machines of cluster/ have none.
RACY = ./broker/core ./broker/conn ./scripting/engine ./broker ./broker/session/registry ./broker/routing/router ./broker/spool ./broker/shared \
  ./broker/transport/engine/epoll ./broker/transport/listener ./broker/hook \
  ./broker/plugins/bridge ./broker/plugins/sink ./broker/plugins/webhook ./broker/plugins/workqueue
RACY_CLUSTER = ./cluster $(addprefix ./cluster/handover/,migrator recovery sessions spools wills) \
  ./cluster/replication/replica ./cluster/transport/call ./cluster/transport/link
# TestOutput_Bounded alone takes two minutes under the detector.
RACE_SKIP = Hostile|Output_Bounded

# The tests of the cluster get one processor each (see .ci/race), so the others run beside them.
.PHONY: race race-all
race: ## the fast tests of the most concurrent packages under the race detector
	$(HEAVY) sh -c '.ci/race $(GO) test -vet=off -race -timeout 25m -cpu 1 $(RACY_CLUSTER) & \
	  .ci/race $(GO) test -vet=off -race -timeout 25m -skip "^Test($(RACE_SKIP))$$" $(RACY); status=$$?; wait $$! && exit $$status'

race-all: RACY = $$($(GO) list ./... | grep -v "/cluster\b")
race-all: RACY_CLUSTER = ./cluster/...
race-all: RACE_SKIP = Hostile
race-all: race ## the same for all packages

# The versions before this one: the one whose nodes work with those of this one, and the one whose store it opens.
.PHONY: previous previous-standalone
previous previous-standalone:
	@version=$$(packaging/previous $(if $(filter previous,$@),cluster)) && test -e dist/$@/$$version || { source=$$(mktemp -d) && trap "rm -rf $$source" EXIT && \
	  rm -rf dist/$@ && git archive $$version | tar -x -C $$source && \
	  $(GO) -C $$source build -o $(CURDIR)/dist/$@/lunemq ./cmd/lunemq && touch dist/$@/$$version; }

# The name of a test with the tag integration says what runs it: make integration runs TestIntegration*, and a part of
# make acceptance runs TestAcceptance*. TestTargets_RunEveryTest in cmd/e2e/guides fails for a test that no target runs.
# The slowest packages start first.
INTEGRATION = ./cmd/e2e/monitor/ ./cmd/e2e/guides/ ./cmd/e2e/clients/ $(call packages_with,TestIntegration)

.PHONY: integration
integration: dashboard build ## the README's commands, and short tests with each real client and server (installed by .ci/run), as root
	$(HEAVY) $(GO) test -vet=off -tags integration,$(TAGS) -run '^TestIntegration' -count=1 -timeout 20m -p $(WAITING) $(INTEGRATION)

.PHONY: macos
macos: ## that everything compiles for macOS, tests included
	@mkdir -p dist
	GOOS=darwin GOARCH=arm64 $(GO) vet ./... && GOOS=darwin GOARCH=arm64 $(GO) test -exec true ./... >dist/macos.log || { cat dist/macos.log; false; }

.PHONY: jaeger
jaeger: ## build Jaeger into dist/tools, for the tests and the guide of tracing; the first time this takes a few minutes
	$(GO) build -modfile=.ci/jaeger.mod -ldflags '-s -w' -o dist/tools/jaeger github.com/jaegertracing/jaeger/cmd/all-in-one

ACCEPTANCE_PARTS = $(addprefix acceptance-,broker cluster dashboard guides monitoring scripting packages containers release platforms)
.PHONY: acceptance $(ACCEPTANCE_PARTS)
acceptance: test-long race-all $(ACCEPTANCE_PARTS) mosquitto-differential fuzz bench-smoke simulate simulate-protocols simulate-bugs faults soak ## all that is too slow for .ci/run, several hours; CONTRIBUTING.md says which part to run after which change

# The packages of each part. acceptance-broker takes those that no other part has.
ACCEPTANCE    = $(call packages_with,TestAcceptance)
IN_CLUSTER    = ./cluster/% ./cmd/e2e/cluster/ ./cmd/e2e/faults/
IN_DASHBOARD  = ./cmd/e2e/dashboard/
IN_GUIDES     = ./cmd/e2e/guides/ ./docs/% ./packaging/benchpeers/
IN_MONITORING = ./cmd/e2e/monitor/ ./telemetry/%
IN_SCRIPTING  = ./cmd/e2e/scripts/ ./scripting/%
IN_MOSQUITTO  = ./cmd/e2e/mosquitto/
IN_BROKER     = $(filter-out $(IN_CLUSTER) $(IN_DASHBOARD) $(IN_GUIDES) $(IN_MONITORING) $(IN_SCRIPTING) $(IN_MOSQUITTO),$(ACCEPTANCE))
# $(call accept,N,PATTERNS) runs the acceptance tests of the matching packages, N packages at a time.
accept = $(HEAVY) $(GO) test -vet=off -tags integration,$(TAGS) -run '^TestAcceptance' -count=1 -timeout 40m -v -p $(1) $(filter $(2),$(ACCEPTANCE))

acceptance-broker: build crashloop ## crashes, bridges, sinks and logins, also during floods; it needs a quiet machine
	$(call accept,1,$(IN_BROKER))

acceptance-cluster: build previous previous-standalone ## clusters of real processes: failover, partitions, etcd, rolling upgrades, each kind of fault once
	$(call accept,2,$(IN_CLUSTER))

acceptance-dashboard: dashboard build ## all views of the dashboard in Chromium
	$(call accept,1,$(IN_DASHBOARD))

acceptance-guides: dashboard build jaeger ## the commands of all pages in docs/, the site, and the Go examples
	$(call accept,2,$(IN_GUIDES))

acceptance-monitoring: build jaeger ## every metric and alarm in real receivers; it needs a quiet machine, zabbix-server-pgsql, zabbix-frontend-php, php-pgsql and icinga2-bin
	$(call accept,1,$(IN_MONITORING))

acceptance-scripting: build explain ## the kits and examples for WebAssembly, and Lua against lua5.1
	$(call accept,2,$(IN_SCRIPTING))

acceptance-packages: packages packages-test ## the packages for all processors: linters, a reproducible build, an upgrade
acceptance-containers: image image-test helm helm-test ## the image for all processors, and the chart in Kubernetes; it needs qemu-user
acceptance-release: release-test ## a signed release, installed with apt, dnf and Ansible
acceptance-platforms: binaries macos ## builds for armv7, riscv64 and macOS

COUNT ?= 1000
.PHONY: mosquitto-differential
mosquitto-differential: build ## compares Mosquitto and LuneMQ on COUNT (1000) generated configurations; SEED is that of the first
	$(GO) test -vet=off -tags integration,$(TAGS) -run Acceptance -count=1 -timeout 60m -parallel 8 $(IN_MOSQUITTO) -args \
	  -mosquitto.count $(COUNT) -mosquitto.seed $(or $(SEED),1)

DURATION ?= 1h
NODES ?= 3,5
.PHONY: faults
faults: build ## DURATION (1h) of real faults in clusters of NODES (3,5) nodes, as root; SEED repeats the faults of a run, KINDS=kill,flap selects some, KEEP_GOING=1 continues after a finding
	$(GO) test -tags integration,$(TAGS) -run '^TestRandomFaults$$' -count=1 -timeout 0 -v ./cmd/e2e/faults -args -faults.duration $(DURATION) -faults.nodes $(NODES) \
	  -faults.seed $(or $(SEED),0) -faults.kinds '$(KINDS)' $(if $(KEEP_GOING),-faults.keep-going)

SEEDS ?= 500
FIRST ?= 0
SIMULATE = GOGC=400 $(HEAVY) $(GO) run ./cluster/simulation/simulate -first $(FIRST) -seeds $(SEEDS)
.PHONY: simulate simulate-bugs simulate-protocols
simulate: ## the shipped cluster under faults: SEEDS (500) seeds from FIRST (0) on, or as many as fit in FOR=1h; see docs/concepts/simulation.md
	@$(SIMULATE) $(if $(FOR),-for $(FOR)) $(if $(REPLAY),-replay $(REPLAY)) $(if $(STOCK),-stock) $(if $(PLANTED),-planted) -- \
	  $(if $(FAULTS),-faults $(FAULTS)) $(if $(WORKLOADS),-workloads $(WORKLOADS))

BUGS ?= *
simulate-bugs: ## how many seeds the simulation needs to find each bug in cluster/simulation/testdata/bugs, or those of BUGS=NAME
	@for patch in cluster/simulation/testdata/bugs/$(BUGS).patch; do \
	  $(SIMULATE) -patch $$patch -- $$(sed -n 's/^Options: //p' $$patch) || failed=1; done; test -z "$$failed"

simulate-protocols: ## SEEDS (500) seeds for each state machine of cluster/ on its own
	$(HEAVY) $(GO) test -vet=off -count=1 -run '^TestSimulation(_Backlog)?$$' ./cluster/gossip ./cluster/forward/stream ./cluster/handover/ownership ./cluster/handover/migration ./cluster/replication/raftlog -args -seeds $(SEEDS)
	$(HEAVY) $(GO) test -vet=off -count=1 -run '^TestPartition_Quorum$$' ./cluster -args -partitions $(SEEDS)

CRASHES ?= 25
.PHONY: crashloop
crashloop: build ## kill a broker CRASHES times (25) while clients publish, and check what was promised
	$(HEAVY) env CRASHES=$(CRASHES) $(GO) test -tags integration,$(TAGS) -run CrashLoop -count=1 -timeout 30m -v ./cmd/e2e/clients

SOAK ?= 1h
.PHONY: soak
soak: $(if $(LUNEMQ),,build) ## SOAK (1h) of traffic for every plugin; fails if heap, goroutines or descriptors keep growing; LUNEMQ=BINARY: another build
	$(GO) test -tags integration,$(TAGS) -run '^TestSoak$$' -count=1 -timeout 0 -v ./cmd/e2e/soak -args -soak.duration $(SOAK) -soak.binary '$(abspath $(or $(LUNEMQ),dist/lunemq))'

.PHONY: conformance
conformance: ## the protocol: wire scripts, and the count of normative statements
	$(GO) test -count=1 -run '^TestWire' ./broker/core
	$(GO) test -count=1 -v -run '^TestConformance' ./broker/core

# A number of inputs, so that the work does not depend on the machine.
FUZZTIME ?= 500000x
FUZZED   ?= $(call packages_with,Fuzz)
# Go scans the coverage counters of all linked packages after each input, which takes most of the time in a test that links the store.
# Such a test gets counters in its own package only.
.PHONY: fuzz
fuzz: ## each fuzz target with FUZZTIME inputs (500000x); FUZZED=./conf/ selects packages
	@test=$$(mktemp) && trap "rm -f $$test" EXIT; for pkg in $(FUZZED); do \
	  counters=-fuzz=.; $(GO) list -test -deps $$pkg | grep -q /pebblestore && counters=-gcflags=-d=libfuzzer; \
	  $(HEAVY) $(GO) test -vet=off -c $$counters -o $$test $$pkg && targets=$$($$test -test.list '^Fuzz') || exit 1; \
	  for f in $$targets; do \
	    echo "$$pkg $$f"; (cd $$pkg && $(HEAVY) $$test -test.run '^$$' -test.fuzz "^$$f$$" -test.fuzztime $(FUZZTIME) \
	      -test.fuzzminimizetime 20x -test.fuzzcachedir "$$($(GO) env GOCACHE)/fuzz/$$($(GO) list)") || exit 1; \
	  done; done

.PHONY: bench
bench: ## benchmarks of functions, with allocations
	$(HEAVY) $(GO) test -run '^$$' -bench . -benchmem ./...

.PHONY: bench-users
bench-users: ## what a login costs with a million users and with ten, and the memory of a user
	$(HEAVY) $(GO) test -run '^$$' -bench ManyUsers -benchtime 1x ./broker/plugins/users

.PHONY: bench-cluster
bench-cluster: build ## what forwarding, replicas and a fleet of devices cost, as tables; BEFORE=another lunemq adds ratios for the fleet
	$(HEAVY) $(GO) test -tags integration,$(TAGS) -run '^TestBench(Cluster|Replicas)' -count=1 -timeout 40m -v ./cmd/e2e/cluster -args -bench-before '$(abspath $(BEFORE))'
	$(HEAVY) $(GO) test -tags integration,$(TAGS) -run '^TestGrowth_remote$$' -skip '/(subscriptions|retained)' -count=1 -timeout 20m -v ./cmd/e2e/growth -args -growth.remote 1000000 -growth.before '$(abspath $(BEFORE))'
	$(HEAVY) $(GO) test -run '^$$' -bench Link_Batch ./cluster/transport/link

PARTS ?= nodes,simulation,store,remote
.PHONY: bench-growth
bench-growth: build ## how cost grows with nodes and stored data, as tables; PARTS (nodes,simulation,store,remote) selects; it needs 10 GB of memory
	$(HEAVY) $(GO) test -vet=off -tags integration,$(TAGS) -run '^TestGrowth_($(shell echo '$(PARTS)' | tr , '|'))$$' -count=1 -timeout 60m -v ./cmd/e2e/growth -args $(ARGS)

BACKLOG ?= 300000
.PHONY: bench-backlog
bench-backlog: build ## how long a client waits for CONNACK from another node, with no messages waiting and with BACKLOG (300000)
	$(HEAVY) $(GO) test -tags integration,$(TAGS) -run '^TestBenchBacklog$$' -count=1 -timeout 30m -v ./cmd/e2e/cluster -args -bench-backlog $(BACKLOG)

.PHONY: bench-sinks
bench-sinks: build ## a PostgreSQL sink beside a Lua hook that inserts and beside a persistent subscriber, as a table
	$(HEAVY) $(GO) test -tags integration,$(TAGS) -run '^TestBenchSink$$' -count=1 -timeout 20m -v ./cmd/e2e/delivery

.PHONY: bench-streams
bench-streams: build ## publishing into a stream beside an offline session, replay beside NATS, and seeking in ten million messages, as ratios
	$(HEAVY) $(GO) test -tags integration,$(TAGS) -run '^TestBenchStream$$' -count=1 -timeout 30m -v ./cmd/e2e/cluster

.PHONY: bench-queues
bench-queues: build ## memory, start and failover with MESSAGES (10000000) queued in one queue and in SESSIONS (100000); BEFORE=BINARY: the memory of another build
	$(HEAVY) $(GO) test -tags integration,$(TAGS) -run '^TestBenchQueues' -count=1 -timeout 90m -v ./cmd/e2e/cluster \
	  $(if $(MESSAGES),-queues-messages $(MESSAGES)) $(if $(SESSIONS),-queues-sessions $(SESSIONS)) $(if $(BEFORE),-queues-before $(abspath $(BEFORE)))

.PHONY: bench-logins
bench-logins: build ## what 100,000 bans add to a connect, and what 5,000 wrong passwords a second add to good logins, as ratios
	$(HEAVY) $(GO) test -run '^$$' -bench Connect -benchtime 20s ./broker/plugins/ban
	$(HEAVY) $(GO) test -tags integration,$(TAGS) -run LoginStorm -count=1 -v ./cmd/e2e/identity

.PHONY: benchpeers
benchpeers: build
	@$(GO) build -o dist/tools/ ./packaging/benchpeers

RUNS ?= 5
.PHONY: bench-peers
bench-peers: benchpeers ## this broker and others in turns, RUNS (5) each, as a table; QUICK=1: one short run; ROWS=REGEXP; BEFORE=BINARY: another build
	$(HEAVY) dist/tools/benchpeers --runs $(RUNS) $(if $(QUICK),--quick) $(if $(PEERS),--peers $(PEERS)) $(if $(BEFORE),--before $(BEFORE)) $(if $(ROWS),--rows '$(ROWS)')

.PHONY: profile
profile: build ## record the CPU profile with which make build and the packages are optimized; PGO=off builds without it
	GO=$(GO) $(HEAVY) packaging/pgo/record

.PHONY: bench-smoke
bench-smoke: benchpeers ## what must not allocate does not, and five rows of bench-peers; fails on the first only
	$(GO) test -count=1 -run 'Alloc' ./...
	-$(HEAVY) dist/tools/benchpeers --quick --peers lunemq,mosquitto,relay --rows '^(point to point|50 pairs at 200/s|16 kB|fan-out 1 to 500 at|connect and)'
