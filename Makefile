# A target first names the Debian packages that it needs and lacks, and gets them with apt-get. It starts
# no daemon; see .ci/install. What cannot be had is skipped, but with CI=true that is a failure.
GO ?= go
LINT = github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.15.0
E2E = ./cmd/thunderdb/e2e
UNITS = $$($(GO) list ./... | grep -v /e2e$$)

# The same for all, so that each package is compiled once; but the race detector
# needs cgo. The program and the tests are linked without DWARF, so none is made.
export CGO_ENABLED = 0
export GOFLAGS += -trimpath -gcflags=all=-dwarf=false

# A busy machine may take long; lint vets.
TEST = $(GO) test -vet=off -timeout 30m

# CONTRIBUTING.md says why on one processor. By the tag Pebble has the zstd of the
# static binary; to compile the one in C takes a minute.
RACE = CGO_ENABLED=1 $(TEST) -race -cpu 1 -tags pebblegozstd

# What somebody has set for a cluster of his own is not meant for tests.
unexport $(filter THUNDERDB_%,$(.VARIABLES))

.PHONY: build release test race e2e heavy soak check fmt lint apidiff docs chart bench bench-cache bench-peers bench-pairs bench-keyspace bench-share scale thousand ringmodel txnmodel fuzz deploycheck servers tools

build: # the static binary, bin/thunderdb, and the licences that go with it
	$(GO) build -ldflags='-s -w' -o bin/thunderdb ./cmd/thunderdb
	.ci/licenses >bin/LICENSES

PLATFORMS = linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64
release: # an archive for each of PLATFORMS in dist/, and their checksums
	@.ci/install install zip:zip
	.ci/release dist $(PLATFORMS)

DEPLOY_CHECKS = ^TestPromtool$$|^TestUnit$$
test: servers # all but the end-to-end tests and deploycheck: minutes, with an empty cache too
	$(TEST) -skip '$(DEPLOY_CHECKS)' $(UNITS)

deploycheck: # the alert rules and dashboard with promtool, and the systemd unit with systemd-analyze
	@.ci/install unpack promtool:prometheus
	@.ci/install install systemd-analyze:systemd
	$(TEST) -count 1 -run '$(DEPLOY_CHECKS)' ./deploy

# One client sends tens of MiB in these. The race detector slows that to near the request timeout.
SIZE_LIMITS = TestLargeTransactionRunsOrNamesTheLimit|TestOneTransactionBuildsALargeCollection
# The race detector makes the simulations ten times slower. So race runs these, which cover each layer, and soak runs all.
RACE_SIMULATIONS = TestHistories/(kill|partition)|TestRedisHistories/kill|ExactlyOnceWithout|TestFlushSurvives|TestHotKeysStay
RACE_SIMULATIONS := $(RACE_SIMULATIONS)|TestQueue|TestWaiter|TestWrongGuess|TestFrozenKey|TestLongTransaction(Runs|CommitsOnABusy)
RACE_SIMULATIONS := $(RACE_SIMULATIONS)|TestPipelined(Scripts|Transactions)|TestSlowLog|TestWatch(Reports|Resumes)|TestTracking(Modes|Redirects)|TestEvents(Follow|Survive)
AT_SIZE = TestTransactionRepliesAreLimitedOnlyByMemory
# Only soak uses it for AT_SIZE, for the packages that wait for a disk or another server, and for those whose tests mostly compute on one goroutine.
SLOW_PACKAGES = ./backup ./kv/pebblekv ./kv/rediskv ./kv/memcachekv ./deploy ./internal/tool/doccheck
SLOW_PACKAGES += $(addprefix ./internal/data/,geo hyperloglog jsonvalue rdb) ./internal/engine/command ./internal/engine/script
race: servers # the same under the race detector, with fewer simulations
	NODETEST_ROUNDS=1 $(RACE) -run '$(RACE_SIMULATIONS)' ./node/nodetest
	$(RACE) -skip '$(SIZE_LIMITS)|$(AT_SIZE)' $$($(GO) list ./... | grep -vE '/(cmd/.*|kvtest|collection|txnmodel|journals|nodetest)$$' | grep -vF "$$($(GO) list $(SLOW_PACKAGES))")

# -count 1, for Go's cache does not know what the program under test was built of.
e2e: tools # processes, a network cut for longer than gossip remembers, the image and the compose file
	$(TEST) -count 1 -skip $(HEAVY) $(E2E)
	$(TEST) -count 1 -tags long -run 'Partition|Compose' -v $(E2E)

# It needs all CPUs: beside a compiler, its clients' default timeouts would measure the machine.
HEAVY = TestHeavyClientsHarmNobody
heavy: tools # heavy clients on small nodes
	$(TEST) -count 1 -run $(HEAVY) $(E2E)

# The other targets use fixed seeds, so that a failure follows from a change.
soak txnmodel: export NODETEST_SEED ?= random

FAULTS = Churn|Kill|Paused|Hang|Rolling|JoinAndLeave|EmptyDisk|Forgotten|TwoJoin|JoinerDies|Partition|Lost|AtLength|HeavyClients
soak: tools # each fault under load for SOAK_TIME (3m), 30 minutes with a member down, a million records that move; 10,000 jobs per queue; many seeds; larger full disks
	NODETEST_ROUNDS=50 $(RACE) -count 1 -run 'Histories$$|AnyFaults|ExactlyOnce|TestQueue|TestLargeCollection|Undelivered|PreferredNode|ReachesNoPeer|OnePeer' -timeout 4h ./node/nodetest
	$(RACE) -count 1 -timeout 2h ./node/nodetest
	$(RACE) -count 1 -run '$(AT_SIZE)' ./redisapi
	$(RACE) -count 1 -skip '$(DEPLOY_CHECKS)' $(SLOW_PACKAGES)
	NODETEST_ROUNDS=1000 $(GO) test -count 1 -run StatusAdvice -timeout 1h ./node/nodetest
	NODETEST_ROUNDS=2 $(GO) test -count 1 -run LargeCollectionsRoundTrip ./backup
	$(GO) test -count 1 -run FullDisk -v ./kv/pebblekv
	CHARGES_SCALE=large $(GO) test -count 1 -run LargeRequestsAreCharged -timeout 2h ./server
	$(GO) test -tags long -count 1 -run '$(FAULTS)' -parallel 1 -timeout 3h -v $(E2E)
	$(MAKE) --no-print-directory thousand

thousand: # simulates the topology of 1,000 nodes, of which 1 % are always down: 5 minutes of CPU and 2 GiB
	$(GO) test -tags long -count 1 -run ThousandNodes -timeout 1h -v ./node/topology

check: fmt build apidiff test deploycheck heavy # what CI runs; the others beside e2e, which mostly waits
	$(MAKE) --no-print-directory -j2 e2e race lint

fmt:
	@files=$$(gofmt -l .); [ -z "$$files" ] || { echo "run gofmt -w on: $$files"; exit 1; }
	$(GO) mod tidy -diff

lint:
	$(GO) vet -tags long ./...
	$(GO) run $(LINT) run --build-tags long ./...
	cd bench && $(GO) run $(LINT) run ./... # a separate module; this also compiles and vets it

apidiff: # fails on an incompatible change to the Go API since the last release; needs the git history
	.ci/apidiff

docs: # regenerates docs/configuration.md from the commands, and the README's figures from docs/benchmarks.md
	$(TEST) ./cmd/thunderdb -run TestConfigurationReference -update-reference
	$(TEST) ./internal/tool/doccheck -run TestReadmeHeadlines -update

chart: # the Helm chart, as helm renders it: a module of its own, for helm needs more than ThunderDB
	cd deploy/helm/check && $(TEST) .

bench: servers # speed, as ratios taken in one run
	@.ci/install install wrk:wrk
	$(GO) test -run '^$$' -bench . -benchtime 1s -timeout 30m ./kv/... ./ring ./node/... ./httpapi
	$(GO) test -run '^$$' -bench . -benchtime 1x -timeout 30m $(E2E)

bench-peers: servers build # beside Redis, etcd, Memcached and Olric, into docs/benchmarks.md: about 40 minutes, on Linux
	@.ci/install unpack etcd:etcd-server
	cd bench && $(GO) run . peers --docs ../docs
	$(MAKE) docs

bench-pairs: servers build # pipelines, scripts and queues beside their baselines, into docs/benchmarks.md: about ten minutes, on Linux
	cd bench && $(GO) run . pairs --docs ../docs
	$(MAKE) docs

bench-cache: servers build # the cache hit rate beside Redis: about a minute, on Linux
	cd bench && $(GO) run . cache $(ARGS)

bench-keyspace: build # listing, DBSIZE and FLUSHALL at 1M and 10M keys, into docs/keyspace.md: about five minutes, on Linux
	cd bench && $(GO) run . keyspace --docs ../docs

bench-share: build # the busiest node's share of the CPU on 3, 6 and 9 nodes, into docs/scale.md unless ARGS is set: about ten minutes, on Linux
	cd bench && $(GO) run . share $(or $(ARGS),--docs ../docs)

scale: # 5 to 100 nodes on this machine, into docs/scale.md: about five minutes, on Linux
	cd bench && $(GO) run . scale --docs ../docs

ringmodel: # the full model check of ring changes: about three minutes
	$(TEST) -count 1 -tags long -v ./internal/model/ringmodel

txnmodel: # the full model check of transactions, and more traces of real executors
	NODETEST_ROUNDS=100 $(TEST) -count 1 -tags long -v ./internal/model/txnmodel/...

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
export PATH := $(PATH):$(CURDIR)/bin/tools/bin

servers:
	@.ci/install unpack $(SERVERS)

tools: servers # all that the end-to-end tests need
	@.ci/install unpack nginx:nginx
	@.ci/install install $(CLIENTS)
