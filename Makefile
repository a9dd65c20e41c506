# A target first names the Debian packages that it needs and lacks, and gets them with apt-get. It starts
# no daemon; see .ci/install. A test whose package is unavailable is skipped, or fails with CI=true.
GO ?= go
LINT = github.com/golangci/golangci-lint/v2/cmd/golangci-lint@v2.15.0
ACTIONLINT = github.com/rhysd/actionlint/cmd/actionlint@v1.7.12
GOVULNCHECK = golang.org/x/vuln/cmd/govulncheck@v1.11.0
EXAMPLE = examples/boltstore

# All targets share these flags, so that each package is compiled once. Only the race detector needs cgo.
# The linker would discard DWARF, so the compiler generates none.
export CGO_ENABLED = 0
export GOFLAGS += -trimpath -gcflags=all=-dwarf=false
# Optimizing go-redis takes as long as compiling Pebble. The product does not use it, so only benchmarks get it optimized.
ifeq ($(filter bench%,$(MAKECMDGOALS)),)
GOFLAGS += "-gcflags=github.com/redis/go-redis/...=-N -l -dwarf=false"
endif

# The timeout allows for a busy machine. make lint runs go vet.
TEST_FLAGS = -vet=off -timeout 30m $(if $(CHECK_TIMES),-exec '"$(CURDIR)/.ci/timed" test -')
GOTEST = $(GO) test $(TEST_FLAGS)

# The settings of a contributor's own cluster must not reach the tests.
unexport $(filter THUNDERDB_%,$(.VARIABLES))

.DEFAULT_GOAL = build
include .ci/tests.mk

.PHONY: build help release test sim sim-cover race e2e soak check check-all fmt lint cross api apidiff docs chart servers tools
.PHONY: bench bench-build bench-etcd bench-headlines bench-release bench-upkeep

build: # the static binary, bin/thunderdb, and the licences that go with it
	$(GO) build -ldflags='-s -w' -o bin/thunderdb ./cmd/thunderdb
	.ci/licenses >bin/LICENSES

help:
	@echo 'make build      builds bin/thunderdb'
	@echo 'make test       runs the main quick tests and some simulations; PKG=./node/peer selects packages'
	@echo 'make sim        runs all simulations; TEST=name and SEED=number repeat one'
	@echo 'make e2e        tests real processes; TEST=regexp selects tests'
	@echo 'make lint       runs go vet, golangci-lint and the check for packed statements'
	@echo 'make check      runs what every change must pass'
	@echo 'make check-all  runs what a release must pass'
	@echo 'make docs       regenerates the references of flags, metrics and alerts, and the quoted figures'
	@echo 'make api        regenerates the list of public Go names'
	@echo 'make bench      runs the microbenchmarks, or with NAME=name one from docs/design/benchmarks.md'
	@echo 'The Makefile and .ci/tests.mk describe the other targets.'

PLATFORMS = linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64 windows/arm64
release: # an archive for each of PLATFORMS in dist/, and their checksums
	@.ci/install install zip:zip
	.ci/release dist $(PLATFORMS)

# CONTRIBUTING.md describes PKG, TEST, SEED, SEEDS and TIMELINE. They count only on make's command line.
given = $(if $(filter command line,$(origin $(1))),$($(1)))
quoted = '$(subst ','\'',$(1))'

ifeq ($(call given,PKG),)
test: servers # the quick tests of QUICK_PACKAGES and some simulations: five minutes, with an empty cache too
	@$(UNIT_ENV) .ci/compile $(QUICK_UNITS) ./node/nodetest
	@$(MAKE) --no-print-directory -j2 test-sim test-units
else
test: servers # the quick tests of some packages
	$(GOTEST) -tags assertions -short -skip '$(DEPLOY_CHECKS)' $(PKG)
endif

SIM = $(GO) run ./test/tool/sim
SIM_SEEDS = -seed '$(call given,SEED)' -seeds $(or $(call given,SEEDS),$(1))
sim: # all simulations, 300 seeds of TestSearch and 100 of TestFormationSearch, on a deterministic runtime
	@$(SIM) -search 100 -test $(call quoted,$(call given,TEST)) $(call SIM_SEEDS,1) $(if $(call given,TIMELINE),-timeline)

sim-cover: # lists the statements of transactions, the coordinator, replicas and topology that the search never reaches
	@mkdir -p bin
	$(SIM) -test TestSearch $(call SIM_SEEDS,1000) -cover bin/unreached.txt

race: servers race-build # the quick tests of the concurrent packages, and some simulations under the race detector
	$(MAKE) --no-print-directory -j2 race-sim race-units

# TEST is a regular expression. With the tag long, a network stays cut for longer than gossip remembers.
e2e: tools release-binaries # real processes, the image and the compose file
	$(E2E_RUN) -run $(call quoted,$(call given,TEST)) -skip '$(RUN_ALONE)' -long '^Test(Partition|Compose)$$'

soak: # all of SOAK_PARTS, one after the other, even if one fails
	$(MAKE) --no-print-directory -j1 -k $(SOAK_PARTS)

check check-all: export CHECK_TIMES = $(CURDIR)/bin/check.times
check check-all: # what a change and a release must pass; they end with the time of each stage and of the slowest tests
	@mkdir -p bin && : >"$$CHECK_TIMES"
	@.ci/timed stage total $(SUBMAKE) check-stages
	@.ci/timed report

fmt:
	@files=$$(gofmt -l .); [ -z "$$files" ] || { echo "run gofmt -w on: $$files"; exit 1; }
	$(GO) mod tidy -diff
	cd $(EXAMPLE) && $(GO) mod tidy -diff

lint:
	$(GO) run ./test/tool/stylecheck
	$(GO) vet -tags long ./...
	$(GO) run $(LINT) run --build-tags long --disable govet ./...
	cd bench && $(GO) run $(LINT) run ./... # a separate module; this also compiles and vets it
	cd $(EXAMPLE) && $(GO) run $(LINT) run ./...

cross: # the product and its tests compile for macOS and Windows
	GOOS=darwin $(GO) vet -tags long ./...
	GOOS=windows $(GO) vet -tags long ./...

# The packages that programs may import.
PUBLIC = ./backup ./client ./client/lock ./kv ./kv/kvtest ./server
apidiff: # fails on an unlisted name or incompatible change in the public Go API since the last release; needs the git history
	.ci/apidiff $(PUBLIC)
	@$(GO) run ./test/tool/apilist $(PUBLIC) | diff -u .ci/api.txt - || \
		{ echo 'the public API has changed: move new names under internal/, or run make api'; exit 1; }

api: # regenerates .ci/api.txt, the list of public names
	$(GO) run ./test/tool/apilist $(PUBLIC) >.ci/api.txt

docs: # regenerates configuration.md and metrics.md in docs/reference from the definitions, and the figures of the README and the sizing guide from the benchmarks' tables
	$(GOTEST) ./cmd/thunderdb -run TestConfigurationReference -update-reference
	$(GOTEST) ./deploy -run TestMetricsReference -update-reference
	$(GOTEST) ./test/tool/doccheck -run 'TestReadmeHeadlines|TestSizingGuide' -update

chart: # the Helm chart, as helm renders it: a separate module, because of helm's dependencies
	cd deploy/helm/check && $(GOTEST) -count 1 .

# The trial upgrades from the last release. It resumes in bin/trial; delete that to start over.
BENCH_FLAGS_trial = --before "$$(cd .. && .ci/release-binary $$(.ci/releases | tail -n 1))"
# These compare with the last release, unless they write into the manual.
BENCH_FLAGS_latency = $(if $(BENCH_DOCS),,$(BENCH_FLAGS_trial))
BENCH_FLAGS_volume = $(BENCH_FLAGS_latency)
BENCH_FLAGS_growth = $(BENCH_FLAGS_latency)
BENCH_FLAGS_burst = --repeat
BENCH_WITH_ETCD = burst cold etcd latency listing ranges roundtrips transactions ycsb
# These only print their results. The others write them into the manual, unless ARGS is set.
BENCH_PRINTED = cache follow multikey release slownode trial upkeep
BENCH_DOCS = $(if $(ARGS)$(filter $(BENCH_PRINTED),$(NAME)),,--docs ../docs)
ifeq ($(call given,NAME),)
bench: servers # the microbenchmarks
	$(GO) test -run '^$$' -bench . -benchtime 1s -timeout 30m ./kv/... ./ring ./node/... ./httpapi
else
bench: servers $(if $(BENCH_DOCS),bench-build,build) $(if $(filter $(BENCH_WITH_ETCD),$(NAME)),bench-etcd) # one of docs/design/benchmarks.md
	@$(if $(filter roundtrips,$(NAME)),.ci/install install strace:strace)
	@$(if $(filter queue,$(NAME)),.ci/install install $(QUEUE_CLIENTS))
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
PARTS = requests etcd listing cold ycsb transactions roundtrips queue volume scaleout memory+disk
bench-headlines: servers bench-build bench-etcd # all that the README and the sizing guide quote, from one binary: about an hour, on Linux, as root
	@.ci/install install strace:strace $(QUEUE_CLIENTS)
	@cd bench && failed= && for part in $(PARTS); do \
		echo "$$(date +%T) $$part"; \
		echo $$part | tr + '\n' | xargs -P 2 -I NAME $(GO) run . NAME --docs ../docs || failed="$$failed $$part"; \
	done; [ -z "$$failed" ] || { echo "to repeat the failed parts, run: make $@ PARTS='$${failed# }'"; exit 1; }
	$(MAKE) docs

# Each row of bench-release shows the best of these. A further one adds about 80 seconds.
BEST_RELEASES = 0.5.0 0.6.0
bench-release: build bench-etcd # prints the cost of everyday work beside BEST_RELEASES and etcd: about seven minutes, on Linux
	@for version in $(BEST_RELEASES); do \
		commit=$$(.ci/releases $$version) || exit; \
		binary=$$(.ci/release-binary $$commit) && ln -sf "$$binary" bin/thunderdb-$$version || exit; done
	cd bench && $(GO) run . release $(BEST_RELEASES:%=--before ../bin/thunderdb-%) $(ARGS)

bench-upkeep: build # prints the cost of restarts, repair, backups and SCAN at two sizes: about 25 minutes, on Linux, as root
	cd bench && $(GO) run . upkeep $(ARGS)

export PATH := $(PATH):$(CURDIR)/bin/tools/bin

servers:
	@.ci/install unpack $(SERVERS)

tools: servers # all that the end-to-end tests need
	@.ci/install unpack nginx:nginx haproxy:haproxy prometheus:prometheus promtool:prometheus
	@.ci/install install $(CLIENTS)
