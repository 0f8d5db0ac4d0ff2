SHELL := /bin/bash
.SHELLFLAGS := -euo pipefail -c
.DEFAULT_GOAL := help
.NOTPARALLEL:
# No target is a file.
MAKEFLAGS += --always-make

# Overrides the version, which is that in cmd/dynaring/VERSION.
VERSION ?=
FUZZTIME ?= 10s
SESSIONTIME ?= 5m
PROGRAMS ?= 100000
FIGURES ?= 1m
VERSIONTIME ?= 10m
DURATION ?= 30m
SIZES ?= 6x1,6x10,24x1,24x10,100x1,100x10
SIM := ./cmd/internal/test/sim
BLACKBOX := ./cmd/internal/test/blackbox
BENCH := cmd/internal/tools/bench
DIST := cmd/internal/tools/dist
# These are modules of their own, so that the server does not depend on their libraries, nor the users of siblings on the server.
MODULES := siblings $(patsubst %/go.mod,%,$(wildcard cmd/internal/*/*/go.mod))

# Property tests use a fixed seed, so that no change fails on a bug that an earlier change
# brought in. `make laws` and `make soak` try new seeds.
export RAPID_SEED ?= 1

# All targets, and the tests that build programs, use the same flags, so that each package is compiled
# once. Only `make build` adds debug information, and only it and releases use cmd/dynaring/default.pgo.
# The tag spares the C compiler a zstd library, with which the store compresses nothing.
export GOFLAGS := $(shell go env GOFLAGS) -pgo=off -trimpath -gcflags=all=-dwarf=false -tags=pebblegozstd

# Compilers and tests allocate much and keep little, so rarer garbage collection saves time.
ROOMY := GOGC=400 GOMEMLIMIT=2GiB

# $(call describe,CONDITION) lists the targets that meet a condition of awk.
describe = awk -F':.*\#\# ' -v first='^(run|build|test|test-medium|lint|dist|headline|clean)$$' '/^[a-z-]+:.*\#\# / && $(1) {printf "  make %-16s %s\n", $$1, $$2}' $(MAKEFILE_LIST)

help: ## List the targets
	@echo 'To begin with:'; $(call describe,$$1 ~ first)
	@echo; echo 'For particular changes, and for releases:'; $(call describe,$$1 !~ first)

BUILD := go build -pgo=auto -gcflags=all= -ldflags '-X main.version=$(VERSION)'

build: ## Build bin/dynaring
	$(BUILD) -o bin/dynaring ./cmd/dynaring

build-nocgo: ## Build bin/dynaring-nocgo, a static binary: Pebble's cache is then on Go's heap
	CGO_ENABLED=0 $(BUILD) -o bin/dynaring-nocgo ./cmd/dynaring

dist: ## Build a release in dist: archives, packages, images (PLATFORMS, as in linux/amd64; default: all four)
	go -C $(DIST) run . -root '$(CURDIR)' -out '$(CURDIR)/dist' -version '$(VERSION)' -platforms '$(PLATFORMS)'

run: ## Run a cluster of three nodes on ports 7001, 7002 and 7003; unlike make build, without the compiler's profile
	@echo 'Building bin/dynaring. The first time, Go downloads and compiles the dependencies, which takes some minutes.'
	$(ROOMY) go build -ldflags '-X main.version=$(VERSION)' -o bin/dynaring ./cmd/dynaring
	bin/dynaring local --nodes 3

# $(call test,ARGUMENTS) is go test with a summary. Go's cache of results does not notice that a program
# was installed, so it is not used.
test = go run ./cmd/internal/tools/testreport $(1) -vet=off -count=1 -timeout $(TIMEOUT)
TIMEOUT := 1h
test: TIMEOUT := 10m
race: TIMEOUT := 20m
CMD_UNITS = $$(go list ./cmd/... | grep -v -e /sim$$ -e /blackbox$$ -e /layers$$)
# A plain go test ./... must pass too. Compiling everything again without GOFLAGS would double CI's time, so these
# tests are built with the flags, and run without the variables. Only the seed stays fixed.
PLAIN := -exec 'env -u GOFLAGS -u RAPID_STEPS -u RAPID_CHECKS'

# A test names its own level: see docs/design/testing.md.
test-rest test-console: export DYNARING_TEST_LEVEL ?= medium
test-release laws: export DYNARING_TEST_LEVEL := long
test test-rest race: export RAPID_STEPS ?= 15

# make test lists in LEFT what it leaves to test-medium, so that no test runs twice. $(call left,CONDITION) gives go test
# the arguments for those of its lines, "PACKAGE TEST", that meet a condition of awk.
LEFT := bin/tests-left
left = $$(awk '$(1) {if (!seen[$$1]++) print $$1; names = names "|" $$2} END {print "-run=^(" substr(names, 2) ")$$"}' $(LEFT))

# Compiling and linking take most of the time. So the packages in cmd are tested only through whole nodes here.
test: ## For every commit: the unit tests outside cmd, some simulations, and real processes; needs only Go
	@mkdir -p bin && rm -f $(LEFT)
	$(ROOMY) RAPID_CHECKS=20 TESTREPORT_LEFT=$(LEFT) $(call test,$(BLACKBOX) $(SIM) ./cmd/internal/test/layers $$(go list ./... | grep -v /cmd/))

test-medium: test test-rest ## Also the other unit tests and simulations, faults, upgrades, packages and the console

# A process runs one simulation at a time, on little more than one core, so two processes share them. They do not run
# beside real nodes: either those would starve, or the simulations, which their watchdog takes for a hang.
test-rest: ## Only what test-medium adds to the last make test
	@test -s $(LEFT) || { echo 'make test has to pass first, at the short level'; exit 2; }
	$(call test,$(call left,/\/blackbox /))
	$(ROOMY) $(call test,$(PLAIN) $(call left,!/\/(blackbox|sim) /))
	$(ROOMY) $(call test,$(PLAIN) $(CMD_UNITS))
	for module in $(filter-out $(BENCH),$(MODULES)); do $(call test,-C $$module ./...); done
	$(ROOMY) $(call test,$(call left,/\/sim / && NR % 2)) & status=0; \
	  $(ROOMY) $(call test,$(call left,/\/sim / && !(NR % 2))) || status=1; \
	  wait $$! && exit $$status

# ONLY is also a variable of make regress, which is one of the stages.
release-check: ## Say whether this commit, once it has passed CI, can be released: needs root, takes up to two hours, and resumes (ONLY some stages)
	go build -o bin/releasecheck ./cmd/internal/tools/releasecheck
	env -u MAKEFLAGS -u ONLY DYNARING_TEST_PROGRAMS=required bin/releasecheck -only '$(ONLY)'

test-console: ## Only the console, in headless Chromium
	$(call test,-C cmd/internal/test/browser ./...)

test-release: dist ## Install, upgrade and remove the real .deb in a fresh Debian: needs root, mmdebstrap and systemd-nspawn
	$(call test,-C $(DIST) ./...)

# A variable named KUBECONFIG would come from the environment, and with it somebody's production cluster.
test-kubernetes: PLATFORMS := linux/$(shell go env GOARCH)
test-kubernetes: deps dist ## Run the real image with the chart on real Kubernetes, and with Compose (ONLY some tests): needs root and cgroup v1, or CLUSTER=KUBECONFIG and LOAD='kind load image-archive'
	DYNARING_TEST_CLUSTER='$(or $(abspath $(CLUSTER)),lab)' DYNARING_TEST_LOAD='$(LOAD)' DYNARING_TEST_IMAGE=$$(echo '$(CURDIR)'/dist/*_image_$$(go env GOARCH).tar) \
	  go test -C $(DIST) -vet=off -count=1 -v -timeout 2h -p 1 -parallel 3 -run '$(ONLY)' ./kubernetes ./compose

CORE := ./coordinator ./coordinator/txn ./coordinator/quorum ./replica ./ring/peer
# Under the race detector, a store is over ten times slower. So of the two packages whose tests open many, only the tests
# that start goroutines or merge requests run here. The detector multiplies the heap, so ROOMY is not used.
CONCURRENT = $$(awk -F'[ (]' '/^func / {name = $$2} \
  name ~ /^Test/ && (/\.Go\(|\tgo |^func TestMerged/ || FILENAME !~ /^..(coordinator|replica).[a-z0-9_]*\.go/) {printf "|%s", name; name = ""}' $(CORE:=/*_test.go))
race: ## The core's short tests of concurrency, under the race detector
	DYNARING_TEST_LEVEL=short RAPID_CHECKS=10 $(call test,-race -run "^($(CONCURRENT))$$" $(CORE))

compile: ## Fill Go's cache for make test
	$(ROOMY) go build ./...

compile-race: ## Fill Go's cache for make race
	$(ROOMY) go build -race $(CORE)

deps: ## Install the programs that some tests need: with apt-get, npm, Maven, pip and micromamba, as far as they are there
	testdata/install-deps.sh

# go tool would ignore GOFLAGS, and compile the standard library again for staticcheck.
lint: ## gofmt, go vet and staticcheck
	gofmt -d .
	$(ROOMY) go build -o bin/staticcheck honnef.co/go/tools/cmd/staticcheck
	export $(ROOMY); for module in . $(MODULES); do (cd $$module; go vet ./...; '$(CURDIR)/bin/staticcheck' ./...); done
	go vet -tags pebblegozstd,knobs ./cmd/internal/cli/serve

CLIENTS := testdata/clients
TYPED_PYTHON := $(CLIENTS)/py/libraries.py siblings/examples/cart.py
lint-clients: ## javac's warnings, ruff, mypy and shellcheck, for the drivers of make clients, the cart and the lab: needs make deps
	shellcheck $(DIST)/lab/lab.sh
	javac -Xlint:all -Werror -proc:none -cp 'bin/clients/java/*' -d bin/clients/classes $(CLIENTS)/java/*/*.java $(CLIENTS)/examples/*.java
	for check in check 'format --diff'; do bin/clients/py/bin/ruff $$check --no-cache $(TYPED_PYTHON); done
	bin/clients/py/bin/mypy --strict --allow-untyped-calls --cache-dir bin/clients/mypy $(TYPED_PYTHON)

# Vet compiles all dependencies. Those for macOS never run, so they are not optimized.
lint-darwin: ## go vet for macOS
	for module in . $(MODULES); do $(ROOMY) GOOS=darwin go -C $$module vet -gcflags='all=-N -l -dwarf=false' ./...; done

laws: ## Check every property test with new cases, CHECKS (1000) of each
	RAPID_SEED=0 RAPID_CHECKS=$(or $(CHECKS),1000) go test -vet=off -count=1 -timeout 1h \
	  $$(git grep -l pgregory.net/rapid '*_test.go' | xargs -n1 dirname | sort -u | sed 's:^:./:')

soak: ## Simulate and check the property tests with new seeds until stopped (SEED, JOBS, RACE=1, EXACT=1): failing ones are printed
	testdata/soak.sh

replay: ## Run one seed of the simulation as the same execution every time (SEED, ORDER, ORDERS, TIMES=2, LOG)
	@test -n "$(SEED)" || { echo "make replay SEED=n: which seed?"; exit 2; }
	go run ./cmd/internal/test/replay -seed $(SEED) -order $(or $(ORDER),0) -orders $(or $(ORDERS),1) -times $(or $(TIMES),2) -log "$(LOG)"

mutants: ## Break the code in known ways, one after the other, and see that a test fails each time (MUTANTS: a part of their names, quick, or guarantees)
	$(ROOMY) go test -vet=off -count=1 -timeout 2h -v -run '^TestMutants$$' ./cmd/internal/test/sim -sim.mutants $(or $(MUTANTS),all)

PURE ?= coordinator/commitpoint coordinator/leadership coordinator/plan storage/fulldisk $(addprefix storage/version,/sorted /vclock /zset) storage/version
guards gremlins: export DYNARING_TEST_LEVEL ?= short
guards: ## Drop each guard of the PURE packages in turn, and list those that no test needs (ONLY some files or functions, against some TESTS)
	go run ./cmd/internal/tools/guards -only '$(ONLY)' -tests '$(TESTS)' $(PURE)

gremlins: export RAPID_CHECKS ?= 20
gremlins: export RAPID_STEPS ?= 15
gremlins: ## Have Gremlins change each comparison, calculation, break and continue of the PURE packages, and list the changes that no test notices (ONLY some files)
	GOBIN='$(CURDIR)/bin' go install github.com/go-gremlins/gremlins/cmd/gremlins@v0.6.0
	for package in $(PURE); do echo "$$package"; ONLY='$(ONLY)' testdata/gremlins.sh $$package; done

fuzz: ## Random sessions for SESSIONTIME (5m), against three nodes and redis-server; PROGRAMS (100000) random Lua programs; then every fuzz target for FUZZTIME (10s)
	go test -vet=off -count=1 -timeout 0 -run '^Test(SessionsLikeRedis|NoSessionEndsANode)$$' ./cmd/internal/test/rediscompat -like.for $(SESSIONTIME)
	go test -vet=off -count=1 -timeout 0 -run '^TestRandomPrograms$$' ./resp/lua -programs $(PROGRAMS)
	@for pkg in $$(go list ./...); do \
	  for target in $$(go test -list '^Fuzz' $$pkg | grep '^Fuzz' || true); do \
	    echo "$$pkg $$target"; \
	    go test -run '^$$' -fuzz "^$$target\$$" -fuzztime $(FUZZTIME) $$pkg; \
	  done; \
	done

benchtool: ## Build bin/bench, which runs single benchmarks: see bin/bench -help
	go -C $(BENCH) build -o $(CURDIR)/bin/bench .

servers: ## Install Kvrocks and Redis 8.8 in bin, if micromamba is there; otherwise bench takes those in PATH, or leaves them out
	@[ -x bin/kvrocks -a -x bin/redis-server ] || { command -v micromamba >/dev/null && \
	  micromamba create -y -q -p $(CURDIR)/bin/conda --override-channels -c conda-forge kvrocks=2.14 redis-server=8.8 >&2 && \
	  ln -sf conda/bin/kvrocks conda/bin/redis-server bin/; } || \
	  echo "micromamba is missing or has failed: bench needs Kvrocks, and Redis 7.2 or later, in PATH" >&2

COMPARE = bin/bench -markdown $(addprefix -beside ,$(BESIDE))

headline: servers build benchtool ## Commands and job queues beside Redis and Kvrocks, with writes on two disks, without syncs, and with a network (BESIDE another binary): needs root for the last, and twenty minutes
	$(COMPARE)
	$(COMPARE) -half
	$(COMPARE) -jobs 2000
	$(COMPARE) -unsynced
	$(COMPARE) -network

WITHIN ?= 10m
CHOSEN_ROWS = $(if $(ROWS),-rows '$(ROWS)')
requests: servers build benchtool ## Rank every kind of request (or the ROWS that match) beside Kvrocks and Redis, WITHIN (10m) a time, and write the tables to bin/requests.txt
	$(COMPARE) -requests -within $(WITHIN) $(CHOSEN_ROWS) | tee bin/requests.txt

# Commits are built without the compiler's profile, and so is this tree.
OLD ?= $(shell grep '^[0-9a-f]' $(BLACKBOX)/testdata/previous)
regress: benchtool ## Find where this tree (or NEW) is worse than the previous release (or OLD), each a binary or a commit; ONLY some cases, with some ROWS
	$(if $(NEW),,go build -o bin/dynaring-new ./cmd/dynaring)
	bin/bench -regress -beside '$(OLD)' -binary '$(or $(NEW),bin/dynaring-new)' -only '$(ONLY)' $(CHOSEN_ROWS)

fastpaths: benchtool ## Measure what each fast path between nodes gains over its plain path (ONLY some): needs root, and four minutes
	$(BUILD) -tags pebblegozstd,knobs -o bin/dynaring-knobs ./cmd/dynaring
	bin/bench -markdown -fastpaths -binary bin/dynaring-knobs -only '$(ONLY)'

pgo: build benchtool ## Renew cmd/dynaring/default.pgo, the profile by which the compiler optimizes: two minutes
	bin/bench -pgo cmd/dynaring/default.pgo

endurance: build benchtool ## Age keys for DURATION (30m) at a fixed RATE while nodes restart, join and leave, and two sites are cut; check results and costs, and draw bin/endurance.svg
	bin/bench -markdown -endurance $(DURATION) $(addprefix -rate ,$(RATE)) -charts bin

bench: requests headline ## All figures of docs/reference/performance.md, and the slow operations of the limits: about two hours
	bin/bench -latency -only dynaring
	for data in '' -hashes; do for syncs in '' -unsynced; do bin/bench -uncached 16 -seconds 1.5 $$data $$syncs; done; done
	bin/bench -sites -only latency
	bin/bench -sites -only readable
	bin/bench -unsynced -footprint 500000
	bin/bench -figures $(FIGURES) -charts docs/images
	bin/bench -unsynced -frozen
	bin/bench -unsynced -calls 100000
	bin/bench -unsynced -rename 1000000
	bin/bench -unsynced -bounded 32
	bin/bench -unsynced -uncached 16 -disk
	bin/bench -unsynced -sites -only catch-up -cut 40s
	bin/bench -unsynced -uncached 16 -times 100
	for mib in 2000 10000; do bin/bench -unsynced -join $$mib; done
	for mib in 480 4800; do bin/bench -moves $$mib; done
	bin/bench -endurance $(DURATION) -charts docs/images

scale: ## Count the work of simulated clusters of SIZES (members x data), and print the table of docs/design/growth.md
	go test -vet=off -count=1 -v -timeout 3h -run '^TestGrowth$$' $(SIM) -sim.sizes $(SIZES)

scale-ring: ## Rings and gossip of a cluster of MEMBERS (1000), as in docs/design/ring.md: takes 20 GB, and half an hour
	go test -vet=off -count=1 -v -timeout 3h -run '^TestScaleOfARing$$' ./ring/gossip -gossip.members $(or $(MEMBERS),1000) -gossip.partitions 16384
	GOMEMLIMIT=19GiB GOGC=50 go test -vet=off -count=1 -v -timeout 3h -run '^TestScale$$' ./ring/gossip -gossip.members $(or $(MEMBERS),1000) -gossip.partitions 1024

gray: ## Have one of three or five real nodes fail in each of many ways, briefly and for good, and print what that costs their clients: needs root, and half an hour
	DYNARING_TEST_LEVEL=long go test -vet=off -count=1 -v -timeout 1h -run '^Test(Hiccups|GrayFailure)$$' $(BLACKBOX)

clients: deps lint-clients ## Put every client library (or ONLY some, as in Jedis|fred) through failures of three and five nodes, and of Redis, and print their table in docs/reference/performance.md: needs cargo
	cd $(CLIENTS)/rust; cargo fmt --check; cargo clippy -q --locked --all-targets --target-dir '$(CURDIR)/bin/clients/rust' -- -D warnings
	DYNARING_TEST_LEVEL=long DYNARING_TEST_PROGRAMS=required DYNARING_TEST_LIBRARIES='$(ONLY)' \
	  go test -vet=off -count=1 -v -timeout 1h -run '^Test(Libraries|ExampleFiles)$$' $(BLACKBOX)

versions: ## How many versions reads see while nodes fail, for VERSIONTIME (10m)
	DYNARING_TEST_VERSIONS=$(VERSIONTIME) go test -count=1 -v -timeout 24h -run TestVersionsSeen $(BLACKBOX)

clean: ## Remove what was built and the data of local clusters
	rm -rf bin dist dynaring-data testdata/clients/js/node_modules
