# A target first names the Debian packages that it needs and lacks, and gets them with apt-get. It starts
# no daemon; see .ci/install. What cannot be had is skipped, but with CI=true that is a failure.
GO ?= go
LINT = github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.15.0
ACTIONLINT = github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
GOVULNCHECK = golang.org/x/vuln/cmd/govulncheck@v1.11.0
E2E = ./cmd/thunderdb/e2e
EXAMPLE = examples/boltstore
UNITS = $$($(GO) list ./... | grep -vE '/(e2e|nodetest)$$')
# The model checks and the tests of the stores' test suite are left to test-full.
QUICK_UNITS = $$($(GO) list ./... | grep -vE '/(e2e|nodetest|kvtest|internal/model/.*)$$')

# The same for all, so that each package is compiled once; but the race detector
# needs cgo. The program and the tests are linked without DWARF, so none is made.
export CGO_ENABLED = 0
export GOFLAGS += -trimpath -gcflags=all=-dwarf=false

# A busy machine may take long; lint vets.
TEST_FLAGS = -vet=off -timeout 30m $(if $(CHECK_TIMES),-exec '"$(CURDIR)/.ci/timed" test -')
GOTEST = $(GO) test $(TEST_FLAGS)

# CONTRIBUTING.md says why on one processor. By the tag Pebble has the zstd of the
# static binary; to compile the one in C takes a minute. Without GORACE, each package's tests
# sleep for a second before they exit.
RACE = CGO_ENABLED=1 GORACE="atexit_sleep_ms=0 $$GORACE" $(GOTEST) -race -cpu 1 -tags assertions,pebblegozstd
RACE_BUILD = CGO_ENABLED=1 $(GO) build -race -tags assertions,pebblegozstd

# What somebody has set for a cluster of his own is not meant for tests.
unexport $(filter THUNDERDB_%,$(.VARIABLES))

.PHONY: build help release release-binaries test test-full sim sim-quick sim-cover cross race race-quick race-sim race-units race-build race-quick-build e2e e2e-quick heavy soak check check-all check-stages vuln workflows fmt lint api apidiff docs chart example bench bench-build bench-etcd bench-headlines bench-release bench-upkeep thousand ringmodel txnmodel fuzz deploycheck servers tools

build: # the static binary, bin/thunderdb, and the licences that go with it
	$(GO) build -ldflags='-s -w' -o bin/thunderdb ./cmd/thunderdb
	.ci/licenses >bin/LICENSES

help:
	@echo 'make build      builds bin/thunderdb'
	@echo 'make test       runs the quick unit tests and some simulations'
	@echo 'make sim        runs all simulations; TEST=name and SEED=number repeat one'
	@echo 'make e2e        tests real processes; TEST=regexp selects tests'
	@echo 'make lint       runs go vet and golangci-lint'
	@echo 'make check      runs what every change must pass'
	@echo 'make check-all  runs what a release must pass'
	@echo 'make docs       regenerates the configuration reference and the quoted figures'
	@echo 'make api        regenerates the list of exported names'
	@echo 'make bench      runs the microbenchmarks, or with NAME=name one from docs/design/benchmarks.md'
	@echo 'The Makefile describes the other targets.'

PLATFORMS = linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64
release: # an archive for each of PLATFORMS in dist/, and their checksums
	@.ci/install install zip:zip
	.ci/release dist $(PLATFORMS)

DEPLOY_CHECKS = ^TestPromtool$$|^TestUnit$$
# The tag makes the product check its invariants.
unit_tests = GO=$(GO) GOFLAGS='$(GOFLAGS) -tags=assertions' .ci/test "$(1)" $(TEST_FLAGS) -skip '$(DEPLOY_CHECKS)'
# These simulations cover each layer. They run on the standard runtime in test and race, and sim runs all.
SIMULATIONS = TestHistories/(kill|partition)|TestRedisHistories/kill|ExactlyOnceWithout|TestFlushSurvives|TestHotKeysStay
SIMULATIONS := $(SIMULATIONS)|TestQueue|TestWaiter|TestWrongGuess|TestFrozenKey|TestLongTransaction(Runs|CommitsOnABusy)
SIMULATIONS := $(SIMULATIONS)|TestPipelined(Scripts|Transactions)|TestSlowLog|TestWatch(Reports|Resumes)|TestTracking(Modes|Redirects)|TestEvents(Follow|Survive)
SIMULATIONS := $(SIMULATIONS)|TestBypassedMemberIsFenced|TestKeysStayReadable|TestFullReplicaGetsDeletions
SIMULATIONS := $(SIMULATIONS)|TestDeposedExecutor|TestBatchRepeatsIfAKeyExpires|TestTransactionsIgnoreAnEarlyExpiry

test: servers # the quick unit tests and some simulations: minutes, with an empty cache too
	@$(call unit_tests,$(QUICK_UNITS)) -short
	$(GOTEST) -tags assertions -run '$(SIMULATIONS)' ./node/nodetest

test-full: servers # all unit tests, except for the simulations of nodetest, which sim runs
	@$(call unit_tests,$(UNITS))
	NODETEST_MODE=skip $(GOTEST) -tags assertions ./node/nodetest

# CONTRIBUTING.md describes TEST, SEED, SEEDS and TIMELINE. They count only on make's command line.
given = $(if $(filter command line,$(origin $(1))),$($(1)))
quoted = '$(subst ','\'',$(1))'
SIM = $(GO) run ./internal/tool/sim
SIM_SEEDS = -seed '$(call given,SEED)' -seeds $(or $(call given,SEEDS),$(1))
sim: # all simulations, 300 seeds of TestSearch and 100 of TestFormationSearch, on a deterministic runtime
	@$(SIM) -search 100 -test $(call quoted,$(call given,TEST)) $(call SIM_SEEDS,1) $(if $(call given,TIMELINE),-timeline)

sim-quick: # the same with a quarter of the searches' seeds
	@$(SIM) -search 25

sim-cover: # lists the statements of transactions, the coordinator, replicas and topology that the search never reaches
	@mkdir -p bin
	$(SIM) -test TestSearch $(call SIM_SEEDS,1000) -cover bin/unreached.txt

example: # the custom store of docs/use/own-store.md: a separate module, so that it can use only public names
	cd $(EXAMPLE) && $(GOTEST) -tags assertions .

deploycheck: # the alert rules and dashboard with promtool, and the systemd unit with systemd-analyze
	@.ci/install unpack promtool:prometheus
	@.ci/install install systemd-analyze:systemd
	$(GOTEST) -count 1 -run '$(DEPLOY_CHECKS)' ./deploy

# One client sends tens of MiB in these. The race detector slows that to near the request timeout.
SIZE_LIMITS = TestLargeTransactionRunsOrNamesTheLimit|TestOneTransactionBuildsALargeCollection
AT_SIZE = TestTransactionRepliesAreLimitedOnlyByMemory
# The packages whose goroutines share state. The others compute on one goroutine, or wait for a disk or another server; soak-race has them.
RACE_PACKAGES = ./client ./httpapi ./redisapi ./server ./internal/assembly ./membership ./kv/memorykv ./internal/service ./internal/budget
RACE_PACKAGES += $(addprefix ./node/,. antientropy clock hints internal/... maintenance peer replica topology)
RACE_PACKAGES += $(addprefix ./internal/,redis/discovery redis/fieldexpiry redis/roster top txn/... watch watch/notify limits/...)
RACE_PACKAGES += $(addprefix ./internal/,base/ask base/timelimit network/httpconn network/socket network/tlsconn testkit/simnet)
RACE_PACKAGES += ./kv/internal/gate
# This test measures the heap of one request at a time.
HEAP_CHARGES = TestLargeRequestsAreCharged
RACE_TESTS = -skip '$(SIZE_LIMITS)|$(AT_SIZE)|$(HEAP_CHARGES)' $(RACE_PACKAGES)
race: servers race-build # the quick tests of the concurrent packages, and some simulations under the race detector
	$(MAKE) --no-print-directory -j2 race-sim race-units

# The simulations are one process on one CPU, so race runs them beside the other tests.
race-sim:
	NODETEST_ROUNDS=1 $(RACE) -run '$(SIMULATIONS)' ./node/nodetest

race-units: servers
	$(RACE) -short $(RACE_TESTS)

race-build: # compiles the packages for race, and runs no test
	$(RACE_BUILD) $(RACE_PACKAGES) ./node/nodetest

QUICK_RACE_PACKAGES = ./node/peer ./node/internal/coordinator ./node/replica ./internal/service ./internal/txn/...
race-quick: # the quick tests of replication and transactions under the race detector
	$(RACE) -short $(QUICK_RACE_PACKAGES)

race-quick-build:
	$(RACE_BUILD) $(QUICK_RACE_PACKAGES)

# These take longest, so they start first.
E2E_FIRST = TestCompose TestOpensTheStoresOfEachRelease TestPartition TestRealNetworks TestRollingUpgradeFromOlderReleases TestSameAsRelease
E2E_FIRST += TestConsole TestMarksOfEachReleaseKeepKeysDeleted TestSentinelFailover TestClusterClientsSurviveARollingRestart
E2E_FIRST += TestFirstClusterSurvivesRestarts TestDrill
E2E_RUN = $(GO) run ./internal/tool/e2erun -first '$(E2E_FIRST)' -times '$(CHECK_TIMES)'
# TEST is a regular expression. With the tag long, a network stays cut for longer than gossip remembers.
e2e: tools release-binaries # real processes, the image and the compose file
	$(E2E_RUN) -run $(call quoted,$(call given,TEST)) -skip '$(RUN_ALONE)' -long '^Test(Partition|Compose)$$'

# These take much CPU time, and are left to check-all.
E2E_EXTRA = RollingUpgradeFromOlderReleases|RealNetworks|FirstClusterSurvivesRestarts|JoinRelievesFullCluster|JoinerDiesHalfWay
E2E_EXTRA := $(E2E_EXTRA)|ClusterClientsSurviveARollingRestart|SentinelFailover|MemoryIsBounded|CancelledJoinKeepsAllWrites
E2E_EXTRA := $(E2E_EXTRA)|TwoJoinAtOnce|JoinUnderLoad|WatchMirrorEqualsExport|ChangeToTLS|Release|RecoverReadsFilesThatWereSetAside.+
# One test remains for each of the console, chaos, import --follow, nginx and job queues.
E2E_EXTRA := $(E2E_EXTRA)|Console.+|DemoChaos.+|TheChaosPage|Follow.+|ASecondFollower.+|HeldTTLs.+|StoppingWithoutTheSource.+
E2E_EXTRA := $(E2E_EXTRA)|Nginx(Console|Export.+|Import.+)|DjangoChannels.+
e2e-quick: tools release-binaries # the same without E2E_EXTRA
	$(E2E_RUN) -skip '$(RUN_ALONE)|^Test($(E2E_EXTRA))$$' -long '^TestCompose$$'

# A test would build them itself, but the compiler could then starve other tests.
release-binaries: # builds the releases in the changelog, unless they are cached or missing from a shallow clone
	@for commit in $$(sed -n 's/^## .*commit \([0-9a-f]*\))$$/\1/p' CHANGELOG.md); do \
		! git cat-file -e $$commit 2>/dev/null || .ci/release-binary $$commit >/dev/null || exit; done

# These accept no timeout of a client or a node. Beside other tests or a compiler, they would measure the machine.
HEAVY = TestHeavyClientsHarmNobody
RUN_ALONE = $(HEAVY)|TestCountsExactlyThroughFailures
heavy: tools # heavy clients on small nodes, and counters through failures, one test at a time
	$(GOTEST) -count 1 -run '$(RUN_ALONE)' $(E2E)

# Each part is sized for less than an hour on two CPUs. SOAK_TIME (3m) is how long a fault is repeated.
SOAK_E2E = soak-drill soak-damage soak-faults soak-topology soak-upgrades soak-rollbacks soak-releases soak-churn soak-outage soak-queues soak-clients soak-data soak-heavy soak-burst soak-compose
SOAK_PARTS = soak-search soak-replay soak-race soak-race-sim soak-sizes $(SOAK_E2E) thousand cross
.PHONY: $(SOAK_PARTS)

# The other targets use fixed seeds, so that a failure follows from a change.
soak $(filter soak-%,$(SOAK_PARTS)) txnmodel: export NODETEST_SEED ?= random

soak: # all of SOAK_PARTS, one after the other, even if one fails
	$(MAKE) --no-print-directory -j1 -k $(SOAK_PARTS)

.PHONY: list-soak
list-soak: # prints SOAK_PARTS, of which the nightly workflow makes one job each
	@echo $(SOAK_PARTS)

SOAK_LIMIT = -count 1 -timeout 55m
soak-search: # new seeds of the searches
	$(SIM) -test TestSearch -seed random -seeds 7000
	$(SIM) -test TestFormationSearch -seed random -seeds 2000

soak-replay: # new seeds of all simulations, each run twice
	$(SIM) -seed random -seeds 5 -recheck 1

soak-race: servers # the race detector on the tests and packages that race omits
	$(RACE) $(SOAK_LIMIT) $(RACE_TESTS)
	$(RACE) $(SOAK_LIMIT) -run '$(AT_SIZE)' ./redisapi
	$(RACE) $(SOAK_LIMIT) -skip '$(DEPLOY_CHECKS)' $$($(GO) list ./... | grep -vE '/(cmd/.*|kvtest|collection|txnmodel|journals|nodetest)$$' | grep -vxF "$$($(GO) list $(RACE_PACKAGES))")

soak-race-sim: servers # all simulations under the race detector
	$(RACE) $(SOAK_LIMIT) ./node/nodetest

soak-sizes: servers # large backups, full disks and large requests
	NODETEST_ROUNDS=2 $(GOTEST) $(SOAK_LIMIT) -run LargeCollectionsRoundTrip ./backup
	$(GOTEST) $(SOAK_LIMIT) -run FullDisk -v ./kv/pebblekv
	CHARGES_SCALE=large $(GOTEST) $(SOAK_LIMIT) -run $(HEAP_CHARGES) ./server
	TEST_SCALE=large $(GOTEST) $(SOAK_LIMIT) ./redisapi ./kv/pebblekv

SOAK_PARALLEL = 1
soak-releases: SOAK_PARALLEL = 3
soak-drill: SOAK_PARALLEL = 2
soak-drill: SOAK_TESTS = DrillAtLength
soak-damage: SOAK_TESTS = DamagedFilesAtLength
soak-faults: SOAK_TESTS = Kill|Paused|Hang|RollingRestart|Partition|PacketsLost|CountsExactly
soak-topology: SOAK_TESTS = JoinAndLeave|EmptyDisk|Forgotten|TwoJoin|JoinerDies|ThreeProcesses
soak-upgrades: SOAK_TESTS = RollingUpgrade
soak-rollbacks: SOAK_TESTS = ^TestHeld(New|Node|Upgrade)
soak-releases: SOAK_TESTS = SameAsReleasesAtLength
soak-churn: SOAK_TESTS = ^TestChurn$$
soak-outage: SOAK_TESTS = ChurnWhileAMemberIsDown
soak-queues: SOAK_TESTS = JobQueuesAtLength
soak-clients: SOAK_TESTS = (SentinelFailover|WatchMirror|BankBackups)AtLength
soak-data: SOAK_TESTS = (LargeList|RoundTrip)AtLength
soak-compose: SOAK_TESTS = ContainersAtLength
soak-burst: SOAK_TESTS = BurstAtLength
soak-heavy: SOAK_TESTS = $(HEAVY)
$(SOAK_E2E): tools # the long end-to-end tests, under full load
	E2E_FULL_LOAD=1 $(GOTEST) $(SOAK_LIMIT) -tags long -parallel $(SOAK_PARALLEL) -run '$(SOAK_TESTS)' -v $(E2E)

thousand: # simulates the topology of 1,000 nodes, of which 1 % are always down: 5 minutes of CPU and 2 GiB
	$(GO) test -tags long -count 1 -run ThousandNodes -timeout 1h -v ./node/topology

# Tests that depend on real time run one stage after the other. Work that cannot fail by being slow
# uses the CPU that they leave, and prints its output last.
check: export CHECK_TIMED = test example deploycheck e2e-quick race-quick
check: export CHECK_UNTIMED = apidiff race-quick-build lint workflows sim-quick
check-all: export CHECK_TIMED = test-full example deploycheck e2e heavy race
check-all: export CHECK_UNTIMED = apidiff race-build lint workflows sim
SUBMAKE = $(MAKE) --no-print-directory -j1

check check-all: export CHECK_TIMES = $(CURDIR)/bin/check.times
check check-all: # what a change and a release must pass; they end with the time of each stage and of the slowest tests
	@mkdir -p bin && : >"$$CHECK_TIMES"
	@.ci/timed stage total $(SUBMAKE) check-stages
	@.ci/timed report

stage-%:
	@.ci/timed stage $* $(SUBMAKE) $*

# The untimed work is a process group (set -m), so that a failure ends its compilers too.
check-stages: SHELL = bash
check-stages: stage-fmt stage-build stage-tools
	@set -m; nice -n 19 $(SUBMAKE) $(CHECK_UNTIMED:%=stage-%) >bin/check.log 2>&1 </dev/null & untimed=$$!; set +m; \
	trap 'kill -- -$$untimed 2>/dev/null; exit 1' INT TERM; \
	$(SUBMAKE) $(CHECK_TIMED:%=stage-%) || { kill -- -$$untimed 2>/dev/null; exit 1; }; \
	wait $$untimed; status=$$?; cat bin/check.log; exit $$status

fmt:
	@files=$$(gofmt -l .); [ -z "$$files" ] || { echo "run gofmt -w on: $$files"; exit 1; }
	$(GO) mod tidy -diff
	cd $(EXAMPLE) && $(GO) mod tidy -diff

lint:
	$(GO) vet -tags long ./...
	$(GO) run $(LINT) run --build-tags long ./...
	cd bench && $(GO) run $(LINT) run ./... # a separate module; this also compiles and vets it
	cd $(EXAMPLE) && $(GO) run $(LINT) run ./...

workflows: # lints the hosted workflows
	$(GO) run $(ACTIONLINT) -shellcheck= -pyflakes= .github/workflows/*.yml

vuln: # looks for known vulnerabilities in the code that ThunderDB calls; it downloads Go's database
	$(GO) run $(GOVULNCHECK) ./...

cross: # the product and its tests compile for macOS and Windows
	GOOS=darwin $(GO) vet -tags long ./...
	GOOS=windows $(GO) vet -tags long ./...

apidiff: # fails on an incompatible change to the Go API since the last release, or on an unlisted name; needs the git history
	.ci/apidiff
	@$(GO) run ./internal/tool/apilist | diff -u .ci/api.txt - || \
		{ echo 'exported names are permanent: move new ones under internal/, or run make api'; exit 1; }

api: # regenerates .ci/api.txt, the list of exported names
	$(GO) run ./internal/tool/apilist >.ci/api.txt

docs: # regenerates docs/reference/configuration.md from the commands, and the figures of the README and the sizing guide from the benchmarks' tables
	$(GOTEST) ./cmd/thunderdb -run TestConfigurationReference -update-reference
	$(GOTEST) ./internal/tool/doccheck -run 'TestReadmeHeadlines|TestSizingGuide' -update

chart: # the Helm chart, as helm renders it: a module of its own, for helm needs more than ThunderDB
	cd deploy/helm/check && $(GOTEST) -count 1 .

# The trial upgrades from this release. It resumes in bin/trial; delete that to start over.
RELEASE = b3f4f735
BENCH_FLAGS_trial = --before "$$(cd .. && .ci/release-binary $(RELEASE))"
BENCH_FLAGS_burst = --repeat
BENCH_WITH_ETCD = burst etcd latency listing roundtrips transactions
# These only print their results. The others write them into the manual, unless ARGS is set.
BENCH_PRINTED = cache follow multikey slownode
BENCH_DOCS = $(if $(ARGS)$(filter $(BENCH_PRINTED),$(NAME)),,--docs ../docs)
ifeq ($(call given,NAME),)
bench: servers # the microbenchmarks
	$(GO) test -run '^$$' -bench . -benchtime 1s -timeout 30m ./kv/... ./ring ./node/... ./httpapi
else
bench: servers $(if $(BENCH_DOCS),bench-build,build) $(if $(filter $(BENCH_WITH_ETCD),$(NAME)),bench-etcd) # one of docs/design/benchmarks.md
	@$(if $(filter roundtrips,$(NAME)),.ci/install install strace:strace)
	cd bench && $(GO) run . $(NAME) $(BENCH_FLAGS_$(NAME)) $(BENCH_DOCS) $(ARGS)
endif

bench-build: # bin/thunderdb from a clean copy of HEAD, so that results which are not yet committed do not change the binary
	rm -rf bin/head && git clone --quiet --shared -c advice.detachedHead=false . bin/head
	cd bin/head && $(GO) build -ldflags='-s -w' -o ../thunderdb ./cmd/thunderdb
	rm -rf bin/head

bench-etcd: # bin/etcd, at the version in bench/go.mod
	cd bench && $(GO) build -ldflags='-s -w' -o ../bin/etcd go.etcd.io/etcd/server/v3

# Each part saves its own results, and the others go on if it fails. To repeat one, set PARTS, and do not commit in between.
# Parts that + joins run at once: memory waits for a minute, while disk is still loading its data.
PARTS = requests etcd listing transactions roundtrips queue scaleout memory+disk
bench-headlines: servers bench-build bench-etcd # all that the README and the sizing guide quote, from one binary: about 18 minutes, on Linux, as root
	@.ci/install install strace:strace
	@cd bench && failed= && for part in $(PARTS); do \
		echo "$$(date +%T) $$part"; \
		echo $$part | tr + '\n' | xargs -P 2 -I NAME $(GO) run . NAME --docs ../docs || failed="$$failed $$part"; \
	done; [ -z "$$failed" ] || { echo "to repeat the failed parts, run: make $@ PARTS='$${failed# }'"; exit 1; }
	$(MAKE) docs

# Each row of bench-release shows the best of these. A further one adds about 80 seconds.
BEST_RELEASES = 0.5.0 0.6.0
bench-release: $(if $(ARGS),build,bench-build) bench-etcd # everyday work beside BEST_RELEASES and etcd, into docs/design/benchmarks.md unless ARGS is set: about seven minutes, on Linux
	@for version in $(BEST_RELEASES); do \
		commit=$$(sed -n "s/^## $$version .*commit \([0-9a-f]*\))$$/\1/p" CHANGELOG.md); \
		[ -n "$$commit" ] || { echo "CHANGELOG.md has no release $$version"; exit 1; }; \
		binary=$$(.ci/release-binary $$commit) && ln -sf "$$binary" bin/thunderdb-$$version || exit; done
	cd bench && $(GO) run . release $(BEST_RELEASES:%=--before ../bin/thunderdb-%) $(or $(ARGS),--docs ../docs)

bench-upkeep: $(if $(ARGS),build,bench-build) # restarts, repair, backups and SCAN at two sizes, into docs/design/benchmarks.md unless ARGS is set: about 25 minutes, on Linux, as root
	cd bench && $(GO) run . upkeep $(or $(ARGS),--docs ../docs)

ringmodel: # the full model check of ring changes, promises and damaged replicas: about ten minutes
	$(GOTEST) -count 1 -tags long -v ./internal/model/ringmodel
	$(GOTEST) -count 1 -tags long -v -run LargeSearches ./node/replica

txnmodel: # the full model check of transactions, and more traces of real executors
	NODETEST_ROUNDS=100 $(GOTEST) -count 1 -tags long -v ./internal/model/txnmodel/...

FUZZ_TIME = 30s
fuzz: # each fuzz target for FUZZ_TIME
	@for f in $$(grep -rl '^func Fuzz' --include='*_test.go' .); do \
		for name in $$(sed -n 's/^func \(Fuzz[A-Za-z0-9]*\).*/\1/p' $$f); do \
			$(GO) test -run '^$$' -fuzz "^$$name$$" -fuzztime $(FUZZ_TIME) ./$$(dirname $$f) || exit 1; done; done

# What tests and benchmarks run, as FILE:PACKAGE. Servers are only unpacked, and clients are installed.
SERVERS = redis-server:redis-server redis-cli:redis-tools redis-check-rdb:redis-tools memcached:memcached
PYTHON = /usr/lib/python3/dist-packages
CLIENTS = curl:curl bash:bash ip:iproute2 nft:nftables busybox:busybox-static chromium:chromium
CLIENTS += django-admin:python3-django-redis $(PYTHON)/redis:python3-redis php:php-cli /usr/share/doc/php-redis:php-redis
CLIENTS += sidekiq:ruby-sidekiq rq:python3-rq $(PYTHON)/celery:python3-celery $(PYTHON)/channels_redis:python3-channels-redis
CLIENTS += node:nodejs /usr/share/nodejs/redis:node-redis /usr/share/php/Predis:php-predis
export PATH := $(PATH):$(CURDIR)/bin/tools/bin

servers:
	@.ci/install unpack $(SERVERS)

tools: servers # all that the end-to-end tests need
	@.ci/install unpack nginx:nginx
	@.ci/install install $(CLIENTS)
