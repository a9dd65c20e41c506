# The Makefile includes this file. It has the lists of tests, the stages of make check, and the parts of make soak.

.PHONY: test-sim test-units test-others test-full sim-quick example deploycheck race-sim race-units race-build race-quick race-quick-build race-cpus cgo
.PHONY: e2e-quick release-binaries samples heavy check-stages workflows vuln list-soak

## Required packages

# What tests and benchmarks run, as FILE:PACKAGE. Servers and the tools of unit tests are only unpacked, and clients are installed.
SERVERS = redis-server:redis-server redis-cli:redis-tools redis-check-rdb:redis-tools memcached:memcached jq:jq
PYTHON = /usr/lib/python3/dist-packages
QUEUE_CLIENTS = sidekiq:ruby-sidekiq rq:python3-rq $(PYTHON)/celery:python3-celery
CLIENTS = curl:curl bash:bash ip:iproute2 nft:nftables busybox:busybox-static chromium:chromium
CLIENTS += django-admin:python3-django-redis $(PYTHON)/redis:python3-redis php:php-cli /usr/share/doc/php-redis:php-redis
CLIENTS += $(QUEUE_CLIENTS) $(PYTHON)/channels_redis:python3-channels-redis
CLIENTS += node:nodejs /usr/share/nodejs/redis:node-redis /usr/share/php/Predis:php-predis ccache:ccache gcc:gcc

## Unit tests and simulations

UNITS = $$($(GO) list ./... | grep -vE '/(e2e|nodetest)$$')
# make test has the main packages on a request's path, and the command line, whose tests start real nodes.
QUICK_PACKAGES = ./cmd/thunderdb ./client ./httpapi ./redisapi ./service ./service/redis/command ./txn/...
QUICK_PACKAGES += $(addprefix ./node/,peer internal/coordinator internal/caspaxos internal/replica) ./membership ./kv/memorykv
QUICK_UNITS = $$($(GO) list $(QUICK_PACKAGES))
# make check adds the rest. The model checks and the tests of the stores' test suite are left to test-full.
OTHER_UNITS = $$($(GO) list ./... | grep -vE '/(e2e|nodetest|kvtest|test/model/.*)$$' | grep -vxF "$(QUICK_UNITS)")
DEPLOY_CHECKS = ^TestPromtool$$|^TestUnit$$
# The tag makes the product check its invariants.
UNIT_ENV = GO=$(GO) GOFLAGS='$(GOFLAGS) -tags=assertions'
unit_tests = $(UNIT_ENV) .ci/test "$(1)" $(TEST_FLAGS) -skip '$(DEPLOY_CHECKS)'
# These simulations cover each layer. They run on the standard runtime in test and race, and sim runs all.
SIMULATIONS = TestHistories/(kill|partition)|TestRedisHistories/kill|ExactlyOnceWithout|TestFlushSurvives|TestHotKeysStay
SIMULATIONS := $(SIMULATIONS)|TestQueue|TestWaiter|TestWrongGuess|TestFrozenKey|TestLongTransaction(Runs|CommitsOnABusy)
SIMULATIONS := $(SIMULATIONS)|TestPipelined(Scripts|Transactions)|TestSlowLog|TestWatch(Reports|Resumes)|TestTracking(Modes|Redirects)|TestEvents(Follow|Survive)
SIMULATIONS := $(SIMULATIONS)|TestBypassedMemberIsFenced|TestKeysStayReadable|TestFullReplicaGetsDeletions
SIMULATIONS := $(SIMULATIONS)|TestDeposedExecutor|TestBatchRepeatsIfAKeyExpires|TestTransactionsIgnoreAnEarlyExpiry|TestContendedWatch
SIMULATIONS := $(SIMULATIONS)|TestMessagesArrive|TestRange(Includes|Completes)|TestNearNodesRead|TestPageIs|TestListingTraffic|TestListingFills

# The simulations are one process on one CPU, so test and race run them beside the other tests.
test-sim:
	@$(GOTEST) -tags assertions -run '$(SIMULATIONS)' ./node/nodetest

test-units:
	@$(call unit_tests,$(QUICK_UNITS)) -short

test-others: servers # the quick tests of the packages that make test omits, except for their simulations, which sim-quick runs
	@$(UNIT_ENV) .ci/compile $(OTHER_UNITS)
	@NODETEST_MODE=skip $(call unit_tests,$(OTHER_UNITS)) -short

test-full: servers # all unit tests, except for the simulations of nodetest, which sim runs
	@$(UNIT_ENV) .ci/compile $(UNITS)
	@$(call unit_tests,$(UNITS))
	NODETEST_MODE=skip $(GOTEST) -tags assertions ./node/nodetest

sim-quick: # the same with a quarter of the searches' seeds
	@$(SIM) -search 25

example: # the custom store of docs/use/own-store.md: a separate module, so that it can use only public names
	cd $(EXAMPLE) && $(GOTEST) -tags assertions .

deploycheck: # the alert rules and dashboard with promtool, and the systemd unit with systemd-analyze
	@.ci/install unpack promtool:prometheus
	@.ci/install install systemd-analyze:systemd
	$(GOTEST) -count 1 -run '$(DEPLOY_CHECKS)' ./deploy

## The race detector

# CONTRIBUTING.md explains -cpu 1. The tag pebblegozstd selects the static binary's zstd, because compiling the one
# in C takes a minute. Without GORACE, each package's tests sleep for a second before they exit.
RACE = CGO_ENABLED=1 GORACE="atexit_sleep_ms=0 $$GORACE" $(GOTEST) -race -cpu 1 -tags assertions,pebblegozstd
RACE_BUILD = CGO_ENABLED=1 $(GO) build -race -tags assertions,pebblegozstd

# One client sends tens of MiB in these. The race detector slows that to near the request timeout.
SIZE_LIMITS = TestLargeTransactionRunsOrNamesTheLimit|TestOneTransactionBuildsALargeCollection
AT_SIZE = TestTransactionRepliesAreLimitedOnlyByMemory
# The packages whose goroutines share state. The others compute on one goroutine, or wait for a disk or another server; soak-race has them.
RACE_PACKAGES = ./client/... ./httpapi ./redisapi ./server ./server/assembly ./membership ./kv/memorykv ./service ./internal/budget
RACE_PACKAGES += $(addprefix ./node/,. internal/... peer topology)
RACE_PACKAGES += $(addprefix ./service/,redis/discovery redis/fieldexpiry redis/roster top watch watch/notify) ./txn/...
RACE_PACKAGES += $(addprefix ./internal/,pubqueue limits/... base/ask base/timelimit network/httpconn network/socket network/tlsconn)
RACE_PACKAGES += ./kv/internal/gate ./test/testkit/simnet
# This test measures the heap of one request at a time.
HEAP_CHARGES = TestLargeRequestsAreCharged
RACE_TESTS = -skip '$(SIZE_LIMITS)|$(AT_SIZE)|$(HEAP_CHARGES)' $(RACE_PACKAGES)

race-sim:
	NODETEST_ROUNDS=1 $(RACE) -run '$(SIMULATIONS)' ./node/nodetest

race-units: servers
	$(RACE) -short $(RACE_TESTS)

race-build: # compiles the packages for race, and runs no test
	$(RACE_BUILD) $(RACE_PACKAGES) ./node/nodetest

# Stores and nodes overlap their work only if they see many CPUs.
race-cpus: servers # the quick tests of stores, nodes and transactions under the race detector, as on a machine with 16 cores
	.ci/race-runtime GOMAXPROCS=16 $(RACE) -cpu 16 -p 2 -parallel 4 -short $$($(GO) list ./kv/... ./node/... ./txn/... | grep -vE '/(kvtest|nodetest)$$')

cgo: # the code that only a build with cgo has
	CGO_ENABLED=1 $(GOTEST) ./internal/limits/cmemory

QUICK_RACE_PACKAGES = ./node/peer ./node/internal/coordinator ./node/internal/replica ./service ./txn/...
race-quick: # the quick tests of replication and transactions under the race detector
	$(RACE) -short $(QUICK_RACE_PACKAGES)

race-quick-build:
	$(RACE_BUILD) $(QUICK_RACE_PACKAGES)

## End-to-end tests

E2E = ./cmd/thunderdb/e2e
# These take longest, so they start first.
E2E_FIRST = TestCompose TestOpensAMajorityOfTheStoresOfEachRelease TestPartition TestRealNetworks TestSameAsRelease
E2E_FIRST += TestConsole TestClusterClientsSurviveARollingRestart
E2E_FIRST += TestFirstClusterSurvivesRestarts TestDefaultStore TestDrill
E2E_RUN = $(GO) run ./test/tool/e2erun -first '$(E2E_FIRST)' -times '$(CHECK_TIMES)'

# These take much CPU time, and are left to check-all.
E2E_EXTRA = RealNetworks|FirstClusterSurvivesRestarts|JoinRelievesFullCluster|JoinerDiesHalfWay
E2E_EXTRA := $(E2E_EXTRA)|ClusterClientsSurviveARollingRestart|MemoryIsBounded|CancelledJoinKeepsAllWrites
E2E_EXTRA := $(E2E_EXTRA)|TwoJoinAtOnce|JoinUnderLoad|WatchMirrorEqualsExport|ChangeToTLS|Release|RecoverReadsFilesThatWereSetAside.+
E2E_EXTRA := $(E2E_EXTRA)|RollingUpgradeDeliversEachMessage.+|EraseNodeByNode
# One test remains for each of the console, chaos, import --follow, nginx and job queues.
E2E_EXTRA := $(E2E_EXTRA)|Console.+|DemoChaos.+|TheChaosPage|Follow.+|ASecondFollower.+|HeldTTLs.+|StoppingWithoutTheSource.+
E2E_EXTRA := $(E2E_EXTRA)|Nginx(Console|Export.+|Import.+)|DjangoChannels.+|Dashboard.+
# Of the samples of the releases, the stopped clusters, backups and exports remain.
E2E_EXTRA := $(E2E_EXTRA)|(OpensAMajority|OpensThe(Killed|Grouped)|MarksOfEach|Resumes(The|ANew)Backup|ContinuesThe(Repairs|BackupChains)).+
e2e-quick: tools release-binaries # the same without E2E_EXTRA, and without compiling the program again for the image
	E2E_PREBUILT_IMAGE=1 $(E2E_RUN) -skip '$(RUN_ALONE)|^Test($(E2E_EXTRA))$$' -long '^TestCompose$$'

# A test would build it itself, but the compiler could then starve other tests.
release-binaries: # builds the last release, unless it is cached or missing from a shallow clone
	@commit=$$(.ci/releases | tail -n 1); ! git cat-file -e $$commit 2>/dev/null || .ci/release-binary $$commit >/dev/null

samples: tools # runs the binary of RELEASE, such as 0.15.0, to write the samples of its data that the end-to-end tests lack
	@commit=$$(.ci/releases '$(or $(RELEASE),$(error set RELEASE))') && .ci/release-binary $$commit >/dev/null
	E2E_WRITE_SAMPLES=$(RELEASE) $(GOTEST) -count 1 -run '^TestWriteSamples$$' -v $(E2E)

# These accept no timeout of a client or a node. Beside other tests or a compiler, they would measure the machine.
HEAVY = TestHeavyClientsHarmNobody
RUN_ALONE = $(HEAVY)|TestCountsExactlyThroughFailures|TestFailoverRecipes|TestLocksSurviveTheFailureOfANode|TestSentinelFailover
RUN_ALONE := $(RUN_ALONE)|TestDashboardAndProfilesShowOverload
heavy: tools # heavy clients on small nodes, and counters and clients through failures, one test at a time
	$(GOTEST) -count 1 -run '$(RUN_ALONE)' $(E2E)

## The stages of check and check-all

# Tests that depend on real time run one stage after the other. Work that cannot fail by being slow
# uses the CPU that they leave, and prints its output last.
check: export CHECK_TIMED = test test-others example deploycheck e2e-quick race-quick
check: export CHECK_UNTIMED = apidiff race-quick-build lint workflows sim-quick
check-all: export CHECK_TIMED = test-full example deploycheck e2e heavy race race-cpus cgo
check-all: export CHECK_UNTIMED = apidiff race-build lint workflows sim
SUBMAKE = $(MAKE) --no-print-directory -j1

stage-%:
	@.ci/timed stage $* $(SUBMAKE) $*

# The untimed work is a process group (set -m), so that a failure ends its compilers too.
check-stages: SHELL = bash
check-stages: stage-fmt stage-build stage-tools
	@set -m; nice -n 19 $(SUBMAKE) $(CHECK_UNTIMED:%=stage-%) >bin/check.log 2>&1 </dev/null & untimed=$$!; set +m; \
	trap 'kill -- -$$untimed 2>/dev/null; exit 1' INT TERM; \
	$(SUBMAKE) $(CHECK_TIMED:%=stage-%) || { kill -- -$$untimed 2>/dev/null; exit 1; }; \
	wait $$untimed; status=$$?; cat bin/check.log; exit $$status

workflows: # lints the hosted workflows
	$(GO) run $(ACTIONLINT) -shellcheck= -pyflakes= .github/workflows/*.yml

vuln: # looks for known vulnerabilities in the code that ThunderDB calls; it downloads Go's database
	$(GO) run $(GOVULNCHECK) ./...

## The parts of soak

# Each part is sized for less than an hour on two CPUs. SOAK_TIME (3m) is how long a fault is repeated.
# For a quick run of a part, set SOAK_TIME=5s, SEEDS=1, DAMAGE_TRIALS=12 or FUZZ_TIME=1s on the command line.
SOAK_E2E = soak-drill soak-damage soak-faults soak-topology soak-upgrades soak-rollbacks soak-releases soak-churn soak-outage soak-queues soak-queue-operations soak-clients soak-data soak-heavy soak-burst soak-compose
SOAK_PARTS = soak-search soak-replay soak-race soak-race-sim soak-sizes $(SOAK_E2E) thousand ringmodel txnmodel fuzz cross
.PHONY: $(SOAK_PARTS)

# The other targets use fixed seeds, so that a failure follows from a change.
soak $(filter soak-%,$(SOAK_PARTS)) txnmodel: export NODETEST_SEED ?= random

list-soak: # prints SOAK_PARTS, of which the nightly workflow makes one job each
	@echo $(SOAK_PARTS)

SOAK_LIMIT = -count 1 -timeout 55m
soak-search: # new seeds of the searches
	$(SIM) -test TestSearch -seed random -seeds $(or $(call given,SEEDS),7000)
	$(SIM) -test TestFormationSearch -seed random -seeds $(or $(call given,SEEDS),2000)

soak-replay: # new seeds of all simulations, each run twice
	$(SIM) -seed random -seeds $(or $(call given,SEEDS),5) -recheck 1

soak-race: servers # the race detector on the tests and packages that race omits
	$(RACE) $(SOAK_LIMIT) $(RACE_TESTS)
	$(RACE) $(SOAK_LIMIT) -run '$(AT_SIZE)' ./redisapi
	$(RACE) $(SOAK_LIMIT) -skip '$(DEPLOY_CHECKS)' $$($(GO) list ./... | grep -vE '/(cmd/thunderdb|e2e|hangup|loadgen|supervise|kvtest|collection|txnmodel|journals|nodetest)$$' | grep -vxF "$$($(GO) list $(RACE_PACKAGES))")

soak-race-sim: servers # one round of all simulations under the race detector, which takes about 40 minutes
	NODETEST_ROUNDS=1 $(RACE) $(SOAK_LIMIT) ./node/nodetest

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
soak-rollbacks: SOAK_TESTS = ^TestHeld(New|Upgrade)
soak-releases: SOAK_TESTS = SameAsReleaseAtLength
soak-churn: SOAK_TESTS = ^TestChurn$$
soak-outage: SOAK_TESTS = ChurnWhileAMemberIsDown
soak-queues: SOAK_TESTS = JobQueuesAtLength
soak-queue-operations: export E2E_MEMORY_MIB ?= 256
soak-queue-operations: SOAK_TESTS = QueueOperationsAtLength
soak-clients: SOAK_TESTS = (SentinelFailover|WatchMirror|BankBackups)AtLength
soak-data: SOAK_TESTS = (LargeList|RoundTrip)AtLength
soak-compose: SOAK_TESTS = ContainersAtLength
soak-burst: SOAK_TESTS = BurstAtLength
soak-heavy: SOAK_TESTS = $(HEAVY)
$(SOAK_E2E): tools # the long end-to-end tests, under full load
	E2E_FULL_LOAD=1 $(GOTEST) $(SOAK_LIMIT) -tags long -parallel $(SOAK_PARALLEL) -run '$(SOAK_TESTS)' -v $(E2E)

thousand: # simulates the topology of 1,000 nodes, of which 1 % are always down: 5 minutes of CPU and 2 GiB
	$(GO) test -tags long -count 1 -run ThousandNodes -timeout 1h -v ./node/topology

ringmodel: # the full model check of ring changes, promises and damaged replicas: about ten minutes
	$(GOTEST) -count 1 -tags long -v ./test/model/ringmodel
	$(GOTEST) -count 1 -tags long -v -run LargeSearches ./node/internal/replica

txnmodel: # the full model check of transactions, and more traces of real executors
	NODETEST_ROUNDS=100 $(GOTEST) -count 1 -tags long -v ./test/model/txnmodel/...

FUZZ_TIME = 30s
fuzz: # each fuzz target for FUZZ_TIME; it names those that failed at the end
	@failed=; for f in $$(grep -rl '^func Fuzz' --include='*_test.go' . | sort); do \
		for name in $$(sed -n 's/^func \(Fuzz[A-Za-z0-9]*\).*/\1/p' $$f); do \
			GO=$(GO) .ci/fuzz $${f%/*} $$name $(FUZZ_TIME) || failed="$$failed $${f%/*}:$$name"; \
		done; done; \
	[ -z "$$failed" ] || { echo "failed fuzz targets:$$failed" >&2; exit 1; }
