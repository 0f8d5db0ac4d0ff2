SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.NOTPARALLEL:

# Overrides the version, which is that in cmd/dynaring/VERSION.
VERSION ?=
FUZZTIME ?= 10s
SESSIONTIME ?= 5m
PROGRAMS ?= 100000
ROUNDS ?= 5
FILL ?= 1500000
REPAIR ?= 10000000
PASSED ?= 10000000
JOIN ?= 10000
FIGURES ?= 10m
CUT ?= 10m
VERSIONTIME ?= 10m
BLACKBOX := ./cmd/internal/blackbox/...
# The benchmarks are a module of their own, so that the server does not depend on their libraries.
BENCH := cmd/internal/bench
# So is the builder of releases.
DIST := cmd/internal/dist
# So are the tests of the console in a browser.
BROWSER_TESTS := cmd/internal/browser

# Real clients must be there: the tests that need them fail instead of skipping.
export DYNARING_TEST_CLIENTS ?= required
# Property tests use a fixed seed, so that no change fails on a bug that an earlier change
# brought in. `make laws` and `make soak` try new seeds.
export RAPID_SEED ?= 1

# Only `make build` and releases compile with the profile cmd/dynaring/default.pgo. Tests and lint would
# otherwise compile every package a second time for it.
export GOFLAGS := $(shell go env GOFLAGS) -pgo=off

# `make run`, `make test`, and the tests that build programs, use the same flags, so that each package is
# compiled once. Paths are trimmed, so that the build cache serves every checkout, and debug
# information is left out.
run layers lint test-bench dist test-dist test-console test-release units smoke-sim smoke other-scenarios-a-l other-scenarios-m-z \
  other-sites-and-bank other-sim other-blackbox sim blackbox timedtest: export GOFLAGS := $(GOFLAGS) -trimpath -gcflags=all=-dwarf=false

# .ci/run replaces it with cmd/internal/timedtest, to find the slowest tests.
GOTEST := go test
TIMEDTEST := bin/timedtest

# $(call together,A,B C) makes up to four lists of targets at the same time, and fails if any does.
together = jobs=(); \
  for targets in '$(1)' '$(2)' '$(3)' '$(4)'; do \
    if [ -n "$$targets" ]; then $(MAKE) --no-print-directory $$targets & jobs+=($$!); fi; \
  done; \
  status=0; for job in "$${jobs[@]}"; do wait $$job || status=1; done; exit $$status

.PHONY: help
help: ## List the targets
	@awk -F':.*## ' '/^[a-z-]+:.*## / {printf "  make %-12s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

BUILD := go build -pgo=auto -ldflags '-X main.version=$(VERSION)'

.PHONY: build
build: ## Build bin/dynaring
	$(BUILD) -o bin/dynaring ./cmd/dynaring

.PHONY: build-nocgo
build-nocgo: ## Build bin/dynaring-nocgo, a static binary: Pebble's cache is then on Go's heap
	CGO_ENABLED=0 $(BUILD) -o bin/dynaring-nocgo ./cmd/dynaring

.PHONY: dist
dist: ## Build a release in dist: archives, packages, images (PLATFORMS, as in linux/amd64; default: all four)
	go -C $(DIST) run . -root '$(CURDIR)' -out '$(CURDIR)/dist' -version '$(VERSION)' -platforms '$(PLATFORMS)'

.PHONY: run
run: ## Run a cluster of three nodes on ports 7001, 7002 and 7003; unlike make build, without the compiler's profile
	@echo 'Building bin/dynaring. The first time, Go downloads and compiles the dependencies, which takes some minutes.'
	go build -ldflags '-X main.version=$(VERSION)' -o bin/dynaring ./cmd/dynaring
	bin/dynaring local --nodes 3

# .ci/run makes the prerequisites of test and test-faults one by one, to time them: add a new one there too.
.PHONY: test
test: checks in-process smoke ## For every commit: lint, unit tests, some simulations, a short run with real processes; five minutes

.PHONY: test-faults
test-faults: other-in-process other-blackbox ## The other simulations and tests with real processes: faults, upgrades, load; ten minutes. CI runs it too

.PHONY: test-long
test-long: deps race ## What takes longer, bounds on real time, older releases, and everything under -race: before a change to replication is done
	go test -vet=off -timeout 20m ./cmd/internal/sim
	go test -vet=off -count=1 -timeout 20m ./cmd/internal/replay # builds the simulator itself, whatever it is now
	cd cmd/internal/blackbox && go test -vet=off -race -count=1 -timeout 1h

.PHONY: checks
checks: ## Layers and lint, while the clients are installed
	@$(call together,deps,layers lint)

.PHONY: deps
deps: ## Install the clients that the tests use
	testdata/install-deps.sh

.PHONY: lint
lint: ## gofmt, go vet, staticcheck
	@unformatted=$$(gofmt -l $$(git ls-files -co --exclude-standard '*.go' | while read -r f; do [ ! -e "$$f" ] || echo "$$f"; done)); \
	if [ -n "$$unformatted" ]; then echo "gofmt these files:"; echo "$$unformatted"; exit 1; fi
	$(ROOMY) go vet ./...
	$(ROOMY) go tool staticcheck ./...

.PHONY: layers
layers: ## Check that arrows between packages point down
	$(GOTEST) -vet=off -count=1 ./cmd/internal/layers

# -short skips the tests of test-long. It also divides the checks of each property by five,
# although they are quick: so 500 gives the usual 100.
SHORT := RAPID_CHECKS=500 $(GOTEST) -short -vet=off
# Compilers and tests allocate much and keep little, so rarer garbage collection saves time.
ROOMY := GOGC=400 GOMEMLIMIT=2GiB
# Packages start in the order in which they are first named. These are slow, and must not start last.
LONGEST := ./cmd/internal/node ./coordinator ./replica
# What `make test` runs of the two slow packages. test-faults skips exactly these, so a new test cannot be left out.
SMOKE_SIM := ^TestMutationsApply$$|^TestScenario$$/^(figure3|crash|partition|sloppy|join|wipe|transactions|queues)$$
SMOKE_BLACKBOX := ^Test(RedisCLI|ClientLibraries|GoRedis|Transactions|WaitingClients|OneOfThreeKilled|DataSurvives|Local|FailuresAreShown|RunbookIsComplete)$$

.PHONY: units
units: ## Every package by itself
	$(ROOMY) $(SHORT) -timeout 20m $(LONGEST) $$(go list ./... | grep -v -e /layers$$ -e /sim$$ -e /blackbox$$)

.PHONY: test-bench
test-bench: ## go vet, staticcheck and the tests of the benchmarks' module
	go -C $(BENCH) vet ./...
	staticcheck=$$(go tool -n staticcheck) && cd $(BENCH) && "$$staticcheck" ./...
	cd $(BENCH) && $(GOTEST) -vet=off ./...

.PHONY: test-dist
test-dist: ## go vet, staticcheck and the quick tests of the module that builds releases
	go -C $(DIST) vet ./...
	staticcheck=$$(go tool -n staticcheck) && cd $(DIST) && "$$staticcheck" ./...
	cd $(DIST) && $(GOTEST) -short -vet=off -count=1 ./...

.PHONY: test-console
test-console: ## The console in headless Chromium, against real processes; skipped without chromium. CI runs it too
	go -C $(BROWSER_TESTS) vet ./...
	staticcheck=$$(go tool -n staticcheck) && cd $(BROWSER_TESTS) && "$$staticcheck" ./...
	cd $(BROWSER_TESTS) && $(GOTEST) -vet=off -count=1 -timeout 20m ./...

.PHONY: test-release
test-release: dist ## Run the real image, and install, upgrade and remove the real .deb in a fresh Debian: needs root, mmdebstrap and systemd-nspawn
	DYNARING_TEST_IMAGE=$$(echo '$(CURDIR)'/dist/*_image_$$(go env GOARCH).tar) \
	  go -C $(DIST) test -vet=off -count=1 -timeout 1h -v ./...

.PHONY: in-process
in-process: ## Every package by itself, beside some simulations
	@$(call together,units,smoke-sim)

.PHONY: other-in-process
other-in-process: ## The simulations that make test leaves out, beside test-bench and test-dist
	@$(call together,other-simulations,test-bench test-dist)

# Simulations share the process's randomness, so they take several processes to use several cores.
SIM := $(ROOMY) $(SHORT) -timeout 20m ./cmd/internal/sim
.PHONY: smoke-sim other-simulations other-scenarios-a-l other-scenarios-m-z other-sites-and-bank other-sim
other-simulations:
	@$(call together,other-scenarios-a-l,other-scenarios-m-z,other-sites-and-bank,other-sim)
smoke-sim:
	$(SIM) -run '$(SMOKE_SIM)'
other-scenarios-a-l:
	$(SIM) -skip '$(SMOKE_SIM)' -run '^TestScenario$$/^[a-l]'
other-scenarios-m-z:
	$(SIM) -skip '$(SMOKE_SIM)' -run '^TestScenario$$/^[^a-l]'
SITES_AND_BANK := ^TestSites|^TestRandomSites$$|^TestBank$$
other-sites-and-bank:
	$(SIM) -skip '$(SMOKE_SIM)' -run '$(SITES_AND_BANK)'
other-sim:
	$(SIM) -skip '$(SMOKE_SIM)|^TestScenario$$|$(SITES_AND_BANK)'

.PHONY: smoke
smoke: deps ## A short run with real processes and clients
	cd cmd/internal/blackbox && $(SHORT) -count=1 -run '$(SMOKE_BLACKBOX)'

.PHONY: other-blackbox
other-blackbox: deps ## The tests with real processes that make test leaves out
	cd cmd/internal/blackbox && $(SHORT) -count=1 -timeout 40m -skip '$(SMOKE_BLACKBOX)'

.PHONY: timedtest
timedtest:
	go build -o $(TIMEDTEST) ./cmd/internal/timedtest

.PHONY: sim
sim: ## All simulations: whole clusters in one process, with faults
	$(SIM)

.PHONY: blackbox
blackbox: deps ## All tests with real processes and clients
	cd cmd/internal/blackbox && $(SHORT) -count=1 -timeout 40m # run from its folder, it prints progress

.PHONY: race
race: ## go test -race, without the real processes; few cases of each property, make laws has more
	RAPID_CHECKS=30 go test -vet=off -race -timeout 20m $$(go list ./... | grep -v /blackbox$$)
	go -C $(BENCH) test -vet=off -race ./...

.PHONY: laws
laws: ## Check every property test with new cases, CHECKS (1000) of each
	RAPID_SEED=0 RAPID_CHECKS=$(or $(CHECKS),1000) go test -vet=off -count=1 -timeout 1h \
	  $$(git grep -l pgregory.net/rapid '*_test.go' | xargs -n1 dirname | sort -u | sed 's:^:./:')

.PHONY: soak
soak: ## Simulate with new seeds until stopped (SEED, JOBS, RACE=1, EXACT=1): failing ones are printed
	testdata/soak.sh

.PHONY: replay
replay: ## Run one seed of the simulation as the same execution every time (SEED, ORDER, ORDERS, TIMES=2, LOG)
	@test -n "$(SEED)" || { echo "make replay SEED=n: which seed?"; exit 2; }
	go run ./cmd/internal/replay -seed $(SEED) -order $(or $(ORDER),0) -orders $(or $(ORDERS),1) -times $(or $(TIMES),2) -log "$(LOG)"

.PHONY: mutants
mutants: ## Break the code in known ways, one after the other, and see that a test fails each time
	go test -count=1 -timeout 2h -v -run '^TestMutants$$' ./cmd/internal/sim -sim.mutants $(or $(MUTANTS),all)

.PHONY: fuzz
fuzz: ## Random sessions for SESSIONTIME (5m), against three nodes and redis-server; PROGRAMS (100000) random Lua programs; then every fuzz target for FUZZTIME (10s)
	go test -vet=off -count=1 -timeout 0 -run '^Test(SessionsLikeRedis|NoSessionEndsANode)$$' ./cmd/internal/node -like.for $(SESSIONTIME)
	go test -vet=off -count=1 -timeout 0 -run '^TestRandomPrograms$$' ./resp/lua -programs $(PROGRAMS)
	@for pkg in $$(go list ./...); do \
	  for target in $$(go test -list '^Fuzz' $$pkg | grep '^Fuzz' || true); do \
	    echo "$$pkg $$target"; \
	    go test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) $$pkg; \
	  done; \
	done

.PHONY: benchtool
benchtool: ## Build bin/bench, which runs single benchmarks: see bin/bench -help
	go -C $(BENCH) build -o $(CURDIR)/bin/bench .

# A module of its own, so that bench builds without etcd.
ETCD := go -C $(BENCH)/etcdload build -o $(CURDIR)/bin

.PHONY: kvrocks
kvrocks: ## Install Kvrocks in bin, if micromamba is there; bench leaves it out otherwise
	@command -v kvrocks >/dev/null || [ -x bin/kvrocks ] || \
	  { command -v micromamba >/dev/null && micromamba create -y -q -p $(CURDIR)/bin/conda -c conda-forge 'kvrocks=2.14' >&2 && ln -sf conda/bin/kvrocks bin/; } || \
	  echo "Kvrocks is not in PATH, and micromamba is missing or has failed: bench will leave it out" >&2

.PHONY: peers
peers: kvrocks ## Kvrocks and etcd, for bench to compare with; bench leaves out what cannot be had
	@$(ETCD)/etcdload . && $(ETCD)/etcd go.etcd.io/etcd/server/v3 || echo "etcd cannot be built: bench will leave it out" >&2

.PHONY: headline
headline: kvrocks build benchtool ## The rates of eight commands beside Kvrocks and Redis, as Markdown (BESIDE another binary): five minutes
	bin/bench -markdown $(addprefix -beside ,$(BESIDE))

.PHONY: pgo
pgo: build benchtool ## Renew cmd/dynaring/default.pgo, the profile by which the compiler optimizes: two minutes
	bin/bench -pgo cmd/dynaring/default.pgo

.PHONY: bench
bench: deps peers headline build-nocgo ## All of docs/reference/performance.md (FILL and REPAIR keys, PASSED elements, JOIN MB, FIGURES and CUT 10m): some hours
	bin/bench -reads
	bin/bench -durability
	bin/bench -latency
	bin/bench -tail
	bin/bench -frozen
	bin/bench -only dynaring -beside bin/dynaring-nocgo -loads SET,GET,INCR,SET/16,GET/16,INCR/16
	bin/bench -rounds $(ROUNDS) -uncached 16
	bin/bench -rounds $(ROUNDS) -uncached 16 -disk
	bin/bench -rounds $(ROUNDS) -uncached 16 -value 100
	bin/bench -rounds $(ROUNDS) -uncached 16 -value 16384
	bin/bench -rounds $(ROUNDS) -uncached 16 -hashes
	bin/bench -rounds $(ROUNDS) -uncached 16 -times 100
	bin/bench -rounds $(ROUNDS) -uncached 16 -times 100 -disk
	bin/bench -uncached 16 -only dynaring -beside bin/dynaring-nocgo -loads GET,GET/16,SET,SET/16
	bin/bench -repair $(REPAIR)
	bin/bench -footprint 500000 -beside bin/dynaring-nocgo
	bin/bench -scripts
	bin/bench -others
	bin/bench -rounds $(ROUNDS) -refill
	bin/bench -fill $(FILL)
	bin/bench -join $(JOIN)
	bin/bench -rounds $(ROUNDS) -routes
	bin/bench -rounds $(ROUNDS) -collections
	bin/bench -rounds $(ROUNDS) -lists
	bin/bench -rounds $(ROUNDS) -scores
	bin/bench -rounds $(ROUNDS) -streams
	bin/bench -rounds $(ROUNDS) -passed $(PASSED)
	bin/bench -rounds $(ROUNDS) -workers
	bin/bench -calls 100000
	bin/bench -rename 1000000
	bin/bench -rounds $(ROUNDS) -transactions
	bin/bench -rounds $(ROUNDS) -replies 1000000
	bin/bench -idle 400
	bin/bench -space 200
	bin/bench -bounded 32
	bin/bench -bounded 256 -loads SET-4KiB
	bin/bench -zipf 50000
	bin/bench -sites -cut $(CUT)
	bin/bench -rounds $(ROUNDS) -backup 1000000
	bin/bench -rounds $(ROUNDS) -backup 10000000
	bin/bench -figures $(FIGURES) -charts docs/images
	go test ./antientropy -run '^$$' -bench Million
	bin/bench -tls

.PHONY: scale
scale: ## Rings and gossip of a cluster of MEMBERS (1000), as in docs/design/ring.md: takes 20 GB, and half an hour
	go test -vet=off -count=1 -v -timeout 3h -run '^TestScaleOfARing$$' ./ring/gossip -gossip.members $(or $(MEMBERS),1000) -gossip.partitions 16384
	GOMEMLIMIT=19GiB GOGC=50 go test -vet=off -count=1 -v -timeout 3h -run '^TestScale$$' ./ring/gossip -gossip.members $(or $(MEMBERS),1000) -gossip.partitions 1024

.PHONY: versions
versions: ## How many versions reads see while nodes fail, for VERSIONTIME (10m)
	DYNARING_TEST_VERSIONS=$(VERSIONTIME) go test -count=1 -v -timeout 24h -run TestVersionsSeen $(BLACKBOX)

.PHONY: clean
clean: ## Remove what was built and the data of local clusters
	rm -rf bin dist dynaring-data testdata/clients/js/node_modules
