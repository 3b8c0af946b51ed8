# KalamDB: everything a developer runs. Needs Go, git and make.
#
# A workspace has no root module, so the list of modules lives here and every
# target goes over it.

MODULES := commons store sql live core flows server cli internal tests

# One static binary, without cgo. Tests use the same flags, so that everything is compiled once.
export CGO_ENABLED ?= 0
# These tags drop parts of libraries that we don't use; docs/start/install.md explains each.
TAGS := disable_grpc_modules,grpcnotrace,gomailnotpl,arrow_json_stdlib
# For programs that add a tag of their own.
export KALAM_BUILD_TAGS := $(TAGS)
# The clouds' clients wait for the network, so they are compiled without inlining, which is faster
# and gives less code. Arrow's compute functions come with Parquet, and are never called.
NOT_INLINED := cloud.google.com google.golang.org/api google.golang.org/grpc github.com/google/s2a-go \
               github.com/aws github.com/Azure github.com/AzureAD \
               github.com/apache/arrow-go/v18/arrow/compute
GCFLAGS := -gcflags=all=-dwarf=false $(NOT_INLINED:%='-gcflags=%/...=-dwarf=false -l')
# Building takes a quarter less time without debug information, which the linker would drop, and
# with fewer garbage collections. Through -toolexec, that setting does not reach the tests.
COLLECT_LESS := env GOGC=500 GOMEMLIMIT=1500MiB
# With PGO=yes, the compiler optimises what this profile shows to be hot. Compiling then takes
# longer and shares nothing with other builds, so it is the default only for make dist.
PROFILE := packaging/cpu.pgo
export PGO ?= $(if $(filter dist,$(MAKECMDGOALS)),yes,no)
$(if $(filter yes no,$(PGO)),,$(error PGO must be yes or no))
export GOFLAGS := -buildvcs=false -trimpath -tags=$(TAGS) $(GCFLAGS) \
    '-toolexec=$(COLLECT_LESS)' $(if $(filter yes,$(PGO)),'-pgo=$(CURDIR)/$(PROFILE)')

PKGS      := $(MODULES:%=./%/...)
TEST_FILES = --include='*_test.go' --exclude-dir=node_modules $(MODULES)
BIN       := bin
JOBS      ?= 2
FUZZTIME  ?= 200000x
COUNT     ?= 20
BENCHTIME ?= 5s

VERSION  := $(shell git describe --tags --match 'v[0-9]*' --always --dirty 2>/dev/null || echo unknown)
REVISION := $(shell git rev-parse HEAD 2>/dev/null || echo unknown)
BRANCH   := $(shell git rev-parse --abbrev-ref HEAD 2>/dev/null || echo unknown)
LDFLAGS  := -s -w -X main.version=$(VERSION) -X main.revision=$(REVISION) \
            -X main.branch=$(BRANCH)
GOBUILD  := go build -ldflags "$(LDFLAGS)"

# Tests come in three tiers; docs/internals/contributing.md says what belongs in each. A test's name ends
# in _system or _packages to leave the first tier. These packages leave it as a whole.
E2E_PKGS      := tests/release/olddata tests/e2e cli/cmd/kalam
PROCESS_PKGS  := tests/system/cluster tests/system/crash core/raft tests/e2e/erased tests/system/noisy tests/e2e/demo tests/clients/foreign/folder
SYSTEM_PKGS   := $(E2E_PKGS) $(PROCESS_PKGS) tests/system/simulated
PACKAGES_PKGS := tests/system/bucket tests/system/emulators tests/clients/official tests/release/packages tests/release/tagrelease
# testdirs lists the folders with a test whose name ends in $(1), without the folders in $(2). With
# -v as $(3), the name must not end so.
testdirs = $(addprefix ./,$(filter-out $(2),$(sort $(patsubst %/,%,$(dir $(shell \
    grep -roE '^func (Test|Fuzz|Example)[A-Za-z0-9_]*' $(TEST_FILES) | \
    grep $(3) -E '($(1))$$' | cut -d : -f 1))))))
# The slowest packages start first, so that the run does not end by waiting for one of them.
SLOW_PKGS  := core/engine server/ws flows core/backup
QUICK_PKGS  = $(SLOW_PKGS:%=./%) \
    $(call testdirs,_system|_packages|TestMain,$(SLOW_PKGS) $(SYSTEM_PKGS) $(PACKAGES_PKGS) tests/system,-v)

# Packages that run under the race detector: the concurrent ones, with fewer rounds of their
# random tests. The slowest come first.
RACE ?= -short
RACE_SLOW_PKGS  := ./core/engine ./flows ./server/ws ./core/cold ./core/owner ./core/backup
RACE_QUICK_PKGS := ./flows/topics ./core/replica/... ./live/... \
             ./core/apply/... ./core/audit ./core/group ./core/remote ./core/route ./core/schedule \
             ./server/front ./server/internal/mysql/... ./server/uploads ./core/job ./core/files \
             ./core/internal/files/filelink ./core/internal/shards/remoteshard ./core/internal/shards/shardfiles \
             ./internal/fair ./internal/memory ./core/internal/limits/quota \
             ./store/memkv/... ./commons/... ./cli/client/... ./cli/internal/connpool ./internal/transport/mux ./cli/verify/...

# Checks of `verify`, each with a twin of the same name under `fix`.
CHECKS := fmt vet lint static eslint console api tidy work docs

.PHONY: help help-all run build small test test-all test-system test-packages test-programs test-repeat slowest \
        e2e go-processes go-cluster go-long go-packages race-quick race-slow race-raft race-cluster \
        race lint verify fix fuzz random s3 slow-bucket oracle bench bench-sql bench-docs crash-files crash-flows bench-cluster duckdb demo docs official sdk example python verify-uploads \
        release test-release test-six-nodes rolling upgrade-old dist native-packages test-dist noisy minutes clean FORCE \
        $(CHECKS:%=verify-%) $(CHECKS:%=fix-%)

MAIN_TARGETS := run build demo team-chat test verify fix docs test-all dist clean help-all
describe = sed -nE 's/^($(1)):.*\#\# /\1	/p' Makefile
help:
	@$(foreach target,$(MAIN_TARGETS),$(call describe,$(target)) | expand -t 12;)
	@printf '\nRun .ci/run before you submit a change; see docs/internals/contributing.md.\n'

help-all: ## list all targets: single suites, benchmarks and releasing
	@$(call describe,[a-z0-9-]+) | sort | expand -t 22

run: build ## build and start the server; its data is in bin/data
	@exec $(BIN)/kalamdb-server

build: ## build bin/kalamdb-server and bin/kalam
	$(GOBUILD) -o $(BIN)/kalamdb-server ./server/cmd/kalamdb-server
	$(GOBUILD) -o $(BIN)/kalam ./cli/cmd/kalam

small: ## build bin/kalamdb-server-small, for one server without clouds, Redis and badger
	$(GOBUILD) -tags=kalamdb_lean,$(TAGS) -o $(BIN)/kalamdb-server-small ./server/cmd/kalamdb-server

# The same code, linked so that tests can make it crash at a named step.
$(BIN)/kalamdb-server-failpoint: FORCE
	go build -ldflags "-s -w -X github.com/kalamdb/kalamdb-go/internal/testhook/failpoint.enabled=yes" \
	    -o $@ ./server/cmd/kalamdb-server
FORCE:

# Tools are built on first use, in a cache that all clones share. .cache has links into it.
export KALAM_CACHE ?= $(or $(XDG_CACHE_HOME),$(HOME)/.cache)/kalamdb-dev
.PHONY: mysqld s3-server former-server

# gotool builds the program $(2) of the module in folder $(1), as .cache/$(2)/$(2) or .cache/$(3)/$(2).
gotool = .ci/cached $(or $(3),$(2)) 'go version; cat $(1)/go.mod $(1)/go.sum' \
    'cd $(1); export GOWORK=off; go build -ldflags "-s -w" -o "$$OUT/" $$(go list tool | grep "/$(2)$$")'
GOTESTSUM   := .cache/gotestsum/gotestsum
STATICCHECK := .cache/staticcheck/staticcheck
APIDIFF     := .cache/apidiff/apidiff
.PHONY: $(GOTESTSUM) $(STATICCHECK) $(APIDIFF)
$(GOTESTSUM) $(STATICCHECK) $(APIDIFF):
	@$(call gotool,internal/tools,$(@F))

s3-server:
	@$(call gotool,internal/tools/s3,versitygw) || .ci/skip "the S3 server (it could not be built)"

# Not ?=, because an outer make exports an empty value if it starts before MySQL is installed.
export KALAM_MYSQLD := $(or $(KALAM_MYSQLD),$(realpath .cache/mysqld/bin/mysqld))
mysqld: ## install MySQL 8.4 for the tests, unless KALAM_MYSQLD names its mysqld (needs micromamba)
	@[ -n "$$KALAM_MYSQLD" ] || .ci/cached mysqld : 'rmdir "$$OUT"; micromamba create -y -q -p "$$OUT" -c conda-forge mysql-server=8.4'

# The previous release is built from the git history. Tests skip it if the clone lacks that commit.
FORMER ?= 96d54b54
# The release before that one, which is too old to share a cluster with this one.
OLD_RELEASE := 95c1744f
FORMER_COMMIT := $(shell git rev-parse -q --verify '$(FORMER)^{commit}' 2> /dev/null)
FORMER_SERVER := $(if $(FORMER_COMMIT),$(CURDIR)/.cache/release-$(FORMER)/kalamdb-server)
# in_former is a build for .ci/cached that runs the command $(1) in the previous release's source.
in_former = 'mkdir "$$OUT/src"; git archive $(FORMER_COMMIT) | tar -x -C "$$OUT/src"; cd "$$OUT/src"; \
    $(1); cd ..; rm -rf src'
former-server:
	@[ -z "$(FORMER_COMMIT)" ] || .ci/cached release-$(FORMER) 'go version' \
	    $(call in_former,go build -ldflags "-s -w -X main.version=$(FORMER)" -o ../ ./server/cmd/kalamdb-server)

test-programs: build $(BIN)/kalamdb-server-failpoint $(GOTESTSUM) s3-server former-server

# gotest runs go test, checks its skips, and saves the results under the name $(1) for make slowest.
# Most tests wait more than they compute, so more of them run at once than there are cores. vet is
# left to make verify. go test can't see that a program which a test starts has changed, so the hash
# of the programs is passed in a variable that those tests read. $(2) is another output format.
RESULTS := $(BIN)/test-results
TESTFLAGS ?=
gotest = env KALAM_TEST_NAME='$(TEST)' KALAM_TEST_BINARIES=$(abspath $(BIN)) \
    KALAM_TEST_BUILD=$$(cat $(BIN)/kalam* 2> /dev/null | git hash-object --stdin) \
    $(GOTESTSUM) --format $(or $(2),pkgname) --format-icons text --hide-summary skipped \
    --jsonfile $(RESULTS)/$(1).json --post-run-command .ci/after-go-test -- \
    -vet=off -timeout 25m -parallel 8 $(TESTFLAGS)

# With PKG=FOLDER, a Go suite runs only that package, and with TEST=NAME only that test or subtest.
# With SAMPLE=HASH, a slow suite runs the share of its tests that .ci/run picks for that commit.
PKG  :=
TEST :=
$(if $(SAMPLE),$(if $(shell .ci/sample '$(SAMPLE)' || echo invalid),$(error correct SAMPLE)))
# select gives go test the packages $(1), and their tests that match $(2) but not $(3). With SAMPLE,
# it picks one in $(4) of them.
select = -skip '$(or $(3),^$$)' $(if $(and $(4),$(SAMPLE),$(if $(PKG)$(TEST),,all)), \
    $$(.ci/sample '$(SAMPLE)' $(4) '$(or $(2),.)' '$(or $(3),^$$)' $(1)), \
    -run '$(if $(TEST),^$(subst /,$$/^,$(TEST))$$,$(2))' $(if $(PKG),./$(PKG:./%=%),$(1)))
# Tests in one process are faster with their files in memory, and with fewer garbage collections.
IN_MEMORY = TMPDIR=$$(.ci/temp-dir) GOGC=300

test: build $(GOTESTSUM) ## run the quick tests; PKG=core/engine and TEST=TestName select some
	@KALAM_TEST_TIER=quick $(IN_MEMORY) $(call gotest,quick) -p 4 $(call select,$(QUICK_PKGS),,_(system|packages)$$)

test-all: ## run every suite, which takes hours; run it again to continue where it stopped
	$(if $(filter-out KEEP=% JOBS=% PGO=%,$(MAKEOVERRIDES)),$(error test-all takes only KEEP, JOBS and PGO; give other variables to a single suite))
	@.ci/all $(if $(filter yes,$(KEEP)),--keep)

test-system: ## run the tests with server processes, clusters, crashes and the race detector
	@. .ci/suites.sh && .ci/suite $$system

test-packages: ## run the tests with archives, other languages, browsers and outside servers
	@. .ci/suites.sh && .ci/suite $$packages

# The tests of releases mostly wait, so they run beside the others.
e2e: test-programs ## run the end-to-end tests of a server and the shell, and open the data of all earlier releases
	@$(call gotest,$@) -p 3 $(call select,$(E2E_PKGS:%=./%),,_packages$$)

# Suites with clusters have -p 1, so that go test builds no package while another one runs.
ROLLING := ^Test(Rolling|Rollback)$$
go-processes: test-programs ## test clusters of processes, Raft, crashes and erasures
	@$(call gotest,processes) -p 1 $(call select,$(PROCESS_PKGS:%=./%),,_packages$$|$(ROLLING)|^TestOldRelease,12)

CLUSTER := ^TestCluster_system$$
go-cluster: $(GOTESTSUM) ## test the engine in clusters within one process
	@$(IN_MEMORY) $(call gotest,cluster) $(call select,./core/engine,$(CLUSTER),,8)

go-long: test-programs ## run the other tests whose names end in _system
	@$(IN_MEMORY) $(call gotest,long) -p 1 $(call select,$(call testdirs,_system,$(SYSTEM_PKGS)),_system$$,$(CLUSTER),12)

# Each of PACKAGES_PKGS has its own target. Results are not cached, since go test can't see that an
# outside program has changed.
go-packages: test-programs sdk-build ## run the Go tests that need outside programs
	@$(call gotest,packages) -count=1 -p 1 $(call select,$(call testdirs,_packages,$(PACKAGES_PKGS)),_packages$$)

test-repeat: ## run make test COUNT= times (default 20) beside two busy loops
	@for i in 1 2; do while :; do :; done & loops="$$loops $$!"; done; trap "kill $$loops" EXIT; trap 'exit 1' HUP INT TERM; \
	for i in $$(seq $(COUNT)); do echo "run $$i of $(COUNT)"; $(MAKE) -s test TESTFLAGS=-count=1 || exit 1; done

slowest: $(GOTESTSUM) ## print the ten slowest tests of the last runs
	@cat $(RESULTS)/*.json | $(GOTESTSUM) tool slowest --num 10 --threshold 0s

racetest = CGO_ENABLED=1 $(call gotest,$@) -race $(RACE) $(if $(SAMPLE),,-timeout 3h)
race: race-quick race-slow race-raft race-cluster ## run the concurrent packages under the race detector (needs a C compiler); RACE= runs the random tests at full size
race-quick: build $(GOTESTSUM) ## the part of race with the packages that take seconds
	@$(racetest) -p $(JOBS) $(call select,$(RACE_QUICK_PKGS),,_packages$$)
# go list first compiles on all cores, which go test does not with -p 1.
race-slow: build $(GOTESTSUM) ## the part of race with the packages that take minutes
	@$(if $(PKG),,CGO_ENABLED=1 go list -race -export -test $(RACE_SLOW_PKGS) > /dev/null)
	@$(racetest) -p 1 $(call select,$(RACE_SLOW_PKGS),,_packages$$|$(CLUSTER),24)
race-raft: $(GOTESTSUM) ## the part of race with core/raft
	@$(racetest) $(call select,./core/raft,,_packages$$,16)
race-cluster: $(GOTESTSUM) ## the part of race with the cases of go-cluster
	@$(racetest) $(call select,./core/engine,$(CLUSTER),,32)

lint: verify-vet verify-lint verify-static ## go vet, the house rules and staticcheck

verify: $(CHECKS:%=verify-%) ## check formatting, linters, exported names and generated pages

fix: $(CHECKS:%=fix-%) ## fix what verify finds, where a program can

verify-fmt:
	@bad=$$(gofmt -l $(MODULES) packaging | grep -v /node_modules/); \
	if [ -n "$$bad" ]; then echo "not formatted (make fix-fmt):"; echo "$$bad"; exit 1; fi
fix-fmt:
	gofmt -w $(MODULES) packaging

verify-vet:
	go vet $(PKGS)
fix-vet:
	go fix $(PKGS)

# These tests read the source of other modules, which the cache of go test does not watch.
verify-lint:
	go test -vet=off -count=1 ./internal/lint/... ./internal/privacy/phrase
fix-lint:
	@echo "fix these violations of the house rules by hand:"
	@go test -count=1 ./internal/lint/... || true

verify-static: $(STATICCHECK)
	GOGC=300 $(STATICCHECK) $(PKGS)
fix-static:
	@$(MAKE) -s verify-static || echo "fix these by hand"

ESLINT_DIR := .ci/eslint
ESLINT := $(ESLINT_DIR)/node_modules/.bin/eslint --config $(ESLINT_DIR)/eslint.config.mjs \
          --suppressions-location $(ESLINT_DIR)/suppressions.json
$(ESLINT_DIR)/node_modules: $(ESLINT_DIR)/package-lock.json
	cd $(ESLINT_DIR) && npm ci --no-fund --no-audit --loglevel=error && touch node_modules
verify-eslint:
	@if ! command -v npm > /dev/null; then exec .ci/skip "ESLint (npm is not installed)"; fi; \
	$(MAKE) -s $(ESLINT_DIR)/node_modules && $(ESLINT) --max-warnings 0 .
fix-eslint:
	@if ! command -v npm > /dev/null; then exec .ci/skip "ESLint (npm is not installed)"; fi; \
	$(MAKE) -s $(ESLINT_DIR)/node_modules && $(ESLINT) --fix --prune-suppressions .

# The built console is committed, so that Go alone builds the server.
console/node_modules: console/package-lock.json
	cd console && npm ci --no-fund --no-audit --loglevel=error && touch node_modules
verify-console:
	@if ! command -v npm > /dev/null; then exec .ci/skip "the console's types and build (npm is not installed)"; fi; \
	$(MAKE) -s console/node_modules && cd console && npm run -s check
fix-console:
	@if ! command -v npm > /dev/null; then exec .ci/skip "the console's build (npm is not installed)"; fi; \
	$(MAKE) -s console/node_modules && cd console && npm run -s build

.PHONY: test-console
test-console: build console/node_modules ## use the web console in Chromium (needs Node 20 and npm)
	cd console && KALAM_TEST_BINARIES=$(CURDIR)/$(BIN) KALAM_TEST_JOBS=$(JOBS) npm test

API_MODULES := $(filter-out internal tests,$(MODULES))
verify-api: $(APIDIFF)
	@[ -n "$(FORMER_COMMIT)" ] || exec .ci/skip "the comparison of exported names (this clone lacks commit $(FORMER))"; \
	apidiff=$(abspath $(APIDIFF)) .ci/cached api-$(FORMER) 'go version; cat internal/tools/go.mod' \
	    $(call in_former,for m in $(API_MODULES); do [ ! -d $$m ] || "$$apidiff" -m -w ../$$m.api github.com/kalamdb/kalamdb-go/$$m; done) && \
	.ci/check-api $(APIDIFF) .cache/api-$(FORMER) $(API_MODULES)
fix-api:
	@$(MAKE) -s verify-api || echo "fix these by hand"

# Without network and with a cold cache tidy can't tell: then it is left out by name.
verify-tidy:
	@bad=0; for m in $(MODULES); do \
	    if out=$$(go -C $$m mod tidy -diff 2>&1); then continue; fi; \
	    case "$$out" in \
	    *"diff current/"*) echo "$$m is not tidy (make fix-tidy):"; echo "$$out"; bad=1;; \
	    *) .ci/skip "tidy of $$m ($$(echo "$$out" | tail -n 1))" || bad=1;; \
	    esac; \
	done; exit $$bad
# First all modules ask for the versions that the workspace takes, so that who gets one of
# them has what the tests ran with.
fix-tidy:
	@go work sync
	@for m in $(MODULES); do go -C $$m mod tidy || exit 1; done

verify-work:
	go test -vet=off -count=1 -run TestWorkspace ./internal/lint
fix-work:
	go work use $(MODULES)

verify-docs:
	go run ./tests/tools/docgen -check
docs: fix-docs ## write the generated reference under docs/reference
fix-docs:
	go run ./tests/tools/docgen

# A number of inputs and not a time: a target that is stopped by the clock may
# fail with "context deadline exceeded" and nothing found (golang/go#75804).
fuzz: ## run every fuzz target for FUZZTIME (default 200000x, that many inputs)
	@set -e; for f in $$(grep -rlE '^func Fuzz' $(TEST_FILES)); do \
	    for t in $$(sed -nE 's/^func (Fuzz[A-Za-z0-9_]+)\(.*/\1/p' $$f); do \
	        echo "$$t in $$(dirname $$f)"; \
	        go test -run '^$$' -fuzz "^$$t\$$" -fuzztime $(FUZZTIME) ./$$(dirname $$f); \
	    done; \
	done

random: ## run the random tests COUNT= times (default 20) from new seeds
	@set -e; for f in $$(grep -rlE '(testkit|storetest)\.Seed\(' $(TEST_FILES)); do dirname $$f; done \
	    | sort -u | while read -r d; do \
	    names=$$(.ci/seeded-tests $$d); \
	    KALAM_SEED=new go test -vet=off -timeout 2h -count $(COUNT) -run "^($$names)\$$" ./$$d; \
	done
	@# These get their seeds through conformance suites and shared helpers.
	KALAM_SEED=new go test -vet=off -timeout 2h -count $(COUNT) ./store/... ./core/apply

s3: short-bucket ## run only the tests on a real S3 server (built on first use: 1.5 minutes)
	@$(call gotest,s3) -count=1 -run TestS3 ./store/object/... ./core/engine ./core/storage

.PHONY: emulators
emulators: build $(GOTESTSUM) ## test Azure and Google storages against emulators (needs Node 20 and npm)
	@$(call gotool,internal/tools/gcs,fake-gcs-server)
	@.ci/cached azurite 'cat internal/tools/azurite/package-lock.json' \
	    'cp internal/tools/azurite/*.json "$$OUT"; cd "$$OUT"; npm ci --no-fund --no-audit --ignore-scripts --loglevel=error'
	@KALAM_TEST_AZURITE=$(CURDIR)/.cache/azurite/node_modules/.bin/azurite-blob \
	KALAM_TEST_FAKE_GCS=$(CURDIR)/.cache/fake-gcs-server/fake-gcs-server $(call gotest,$@) -count=1 $(call select,./tests/system/emulators)

.PHONY: short-bucket short-bench
short-bucket: build s3-server $(GOTESTSUM) ## back up to a slow S3 server for 15 seconds
	@$(call gotest,bucket,standard-verbose) -count=1 $(call select,./tests/system/bucket) -objects 300 -duration 15s

SLOW_BUCKET ?= -objects 5000 -duration 30m
slow-bucket: build s3-server ## measure the lag of a continuous backup to a slow S3 server with 5,000 objects, for 30 minutes
	KALAM_TEST_BINARIES=$(abspath $(BIN)) go test ./tests/system/bucket -vet=off -count=1 -v -timeout 0 $(SLOW_BUCKET)

NOISY ?= -duration 10m
noisy: build ## measure quiet users while ten others send the most expensive requests, for 10 minutes
	KALAM_TEST_BINARIES=$(abspath $(BIN)) go test ./tests/system/noisy -vet=off -count=1 -v -timeout 0 $(NOISY)

.PHONY: moving
MOVING ?= -rows 1000000 -owners 10000
moving: build ## move a million rows of 10,000 owners in and out again, and compare them
	KALAM_TEST_BINARIES=$(abspath $(BIN)) go test ./tests/e2e/moving -vet=off -count=1 -v -timeout 0 -run InAndOut $(MOVING)

ORACLE ?= -statements 1000000
oracle: ## compare a million random statements with MySQL 8.4 (KALAM_MYSQLD names its mysqld); KALAM_SEED=new tries new ones
	go test ./tests/sql/oracle -vet=off -count=1 -v -timeout 0 -run '_packages$$' $(ORACLE)

bench: build ## print figures as lines of JSON
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -time $(BENCHTIME)

short-bench: ## run the benchmarks briefly, to see that they work
	@$(MAKE) bench BENCHTIME=300ms
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -time 100ms -million 2000 -only '^history$$'

MESSAGES ?= 10000
bench-sql: build ## measure an app's statements beside MariaDB, and inserts under its live queries, with MESSAGES= rows
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -time $(BENCHTIME) -only '^sql$$' -messages $(MESSAGES)

.PHONY: bench-ageing
bench-ageing: build s3-server ## measure team chat with MESSAGES= old messages in a distant bucket; BENCH_AGEING= has flags, such as -data
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -time $(BENCHTIME) -only '^ageing$$' -messages $(MESSAGES) $(BENCH_AGEING)

.PHONY: bench-search
bench-search: build ## measure word search over 100,000 messages beside PostgreSQL
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -time $(BENCHTIME) -only '^search$$'

.PHONY: bench-mysql
bench-mysql: build ## run sysbench's oltp_point_select and oltp_read_write beside MariaDB, in rounds of BENCHTIME= (needs both)
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -time $(BENCHTIME) -only '^sysbench$$'

VECTORS ?= 20000,200000
.PHONY: bench-vectors
bench-vectors: build ## search VECTORS= embeddings beside pgvector; POSTGRES_BIN= is the folder of a PostgreSQL that has it
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -time $(BENCHTIME) -only '^vectors$$' -vectors $(VECTORS)

.PHONY: bench-retrieval
bench-retrieval: build python-tools ## measure and write only the retrieval figures of docs/reference/benchmarks.md (needs Python 3.11 with venv)
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -python $(PYTHON)/python -record-retrieval docs/reference/benchmarks-retrieval.json
	go run ./tests/tools/docgen

BENCH_DOCS ?= -time 3s
.PHONY: bench-history
bench-history: build ## measure and write only the figures of HISTORY and undo in docs/reference/benchmarks.md; BENCH_DOCS= has flags
	@go run ./tests/bench -bin $(BIN)/kalamdb-server $(BENCH_DOCS) -record-history docs/reference/benchmarks-history.json
	go run ./tests/tools/docgen

.PHONY: bench-plans
bench-plans: build ## measure and write only the figures of chat products' queries in docs/reference/benchmarks.md (needs MySQL 8.4: make mysqld)
	@go run ./tests/bench -bin $(BIN)/kalamdb-server $(BENCH_DOCS) -record-plans docs/reference/benchmarks-plans.json
	go run ./tests/tools/docgen

.PHONY: bench-large bench-small
bench-large: build ## measure and write only the figures of large tables in docs/reference/benchmarks.md (needs PostgreSQL); BENCH_DOCS= has flags, such as -rows
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -time 3s $(BENCH_DOCS) -record-large docs/reference/benchmarks-large.json
	go run ./tests/tools/docgen

bench-small: build ## measure and write only the CPU time of small requests in docs/reference/benchmarks.md (needs PostgreSQL)
	@go run ./tests/bench -bin $(BIN)/kalamdb-server $(BENCH_DOCS) -record-small docs/reference/benchmarks-small.json
	go run ./tests/tools/docgen

.PHONY: bench-apps pocketbase
pocketbase:
	@$(call gotool,internal/tools/pocketbase,base,pocketbase)
bench-apps: build pocketbase ## measure and write only the example apps' figures in docs/reference/benchmarks.md; BENCH_DOCS= has flags
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -pocketbase .cache/pocketbase/base \
	    -six-nodes $(BENCH_DOCS) -record-apps docs/reference/benchmarks-apps.json
	go run ./tests/tools/docgen

bench-docs: build bench-retrieval bench-history bench-apps bench-plans bench-small bench-large ## measure and write the figures of the README and docs/reference/benchmarks.md, in about 30 minutes on an idle machine (needs PostgreSQL, MariaDB, MySQL, sysbench and Python)
	@go run ./tests/bench -bin $(BIN)/kalamdb-server $(BENCH_DOCS) -record docs/reference/benchmarks.json
	go run ./tests/tools/docgen

# A profile records the path of its program, so the server runs from a temporary folder.
PROFILED := ^(requests|notify|fanout|groups|users|large|shapes|flows|sql|search|sysbench|apps)$$
.PHONY: profile
profile: build ## record the profile that guides the compiler, from the benchmarks and the example apps (about 15 minutes; needs sysbench, MariaDB and PostgreSQL)
	@for program in sysbench mariadbd; do PATH="$$PATH:/usr/sbin" command -v $$program > /dev/null || \
	    { echo "install $$program: without it, the profile would leave out some benchmarks"; exit 1; }; done
	@set -e; dir=$$(mktemp -d); trap 'rm -rf $$dir' EXIT; cp $(BIN)/kalamdb-server $$dir; \
	KALAM_CPU_PROFILES=$$dir go run ./tests/bench -bin $$dir/kalamdb-server -time 3s -million 100000 \
	    -rows 150000 -only '$(PROFILED)' > /dev/null; \
	go tool pprof -proto -output $(PROFILE) $$(find $$dir -name '*.pprof' -size +0)

demo: build ## load real messages into a server of its own, with a live query running
	@go run ./tests/e2e/demo/cmd/kalamdb-demo -bin $(BIN)/kalamdb-server

crash-files: build $(BIN)/kalamdb-server-failpoint ## kill the server while 10,000 files are stored and deleted, and look for what is lost or left
	KALAM_TEST_BINARIES=$(abspath $(BIN)) go test ./tests/system/crash -run 'TestFiles$$' -count=1 -v -file-operations 10000

crash-flows: build $(BIN)/kalamdb-server-failpoint ## kill the server 200 times while a flow has 100,000 runs of five steps, then 200 times under random flows, and look for what is lost, wrong or done twice
	KALAM_TEST_BINARIES=$(abspath $(BIN)) go test ./tests/system/crash -run 'TestFlows$$' -count=1 -v -timeout 2h -flow-runs 100000 -flow-kills 200
	KALAM_TEST_BINARIES=$(abspath $(BIN)) go test ./tests/system/crash -run 'TestRandomFlows$$' -count=1 -v -timeout 2h -flow-sets 50

capacity = go run ./tests/bench -bin $(BIN)/kalamdb-server -time $(BENCHTIME) -only '^capacity$$' -nodes 3,6,9
bench-cluster: build ## measure the capacity of clusters against one server; BENCH_CLUSTER= has flags
	@$(capacity) $(BENCH_CLUSTER)

.PHONY: bench-capacity bench-mixes
record_capacity = $(capacity) -record-capacity docs/reference/benchmarks-capacity.json
bench-capacity: build ## measure and write the capacity of clusters for a chat in the README and docs/operate/capacity.md; BENCH_CLUSTER= has flags
	@$(record_capacity) $(BENCH_CLUSTER)
	go run ./tests/tools/docgen

bench-mixes: build ## measure and write the capacity of six nodes for the other mixes in docs/operate/capacity.md
	@$(record_capacity) -route random -nodes 6 -mix call,groups,profiles,read,shared
	go run ./tests/tools/docgen

.PHONY: recovery bench-recovery
recovery = go run ./tests/bench -bin $(BIN)/kalamdb-server -python $(PYTHON)/python
recovery: build sdk-build python-tools ## check how soon the three clients recover from faults of the network, in 5 minutes (needs root, Node 20 and Python 3.11)
	@$(recovery) -only '^recovery$$'
bench-recovery: build sdk-build python-tools ## run recovery, and write its figures in docs/reference/benchmarks.md
	@$(recovery) -record-recovery docs/reference/benchmarks-recovery.json
	go run ./tests/tools/docgen

.PHONY: bench-replication
bench-replication: build ## measure three nodes: idle cost, inserts, failover and catching up; BENCH_REPLICATION= has flags
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -time 10s -only '^replication$$' $(BENCH_REPLICATION)

DRY_RUN ?= yes
release: ## make release VERSION=v0.2.0 prints the commit and tags of a release; DRY_RUN=no makes them, once test-all has passed
	@$(if $(filter no,$(DRY_RUN)),.ci/all --check)
	@go run ./tests/release/tagrelease -version "$(VERSION)" $(if $(filter no,$(DRY_RUN)),-write)

test-release: $(GOTESTSUM) ## release the last commit in a clone, and use it by go get and go install
	@KALAM_RELEASE=1 $(call gotest,release) -count=1 -timeout 40m $(call select,./tests/release/tagrelease,,fromNothing)

test-six-nodes: build $(GOTESTSUM) sdk-build examples/team-chat/node_modules console/node_modules ## run the end-to-end tests that neither stop nor configure their server, the team chat, the console's costs and the public app on six nodes behind a round-robin proxy
	go build -o $(BIN)/six/kalamdb-server ./tests/system/sixnodes && cp $(BIN)/kalam $(BIN)/six/
	KALAM_TEST_BINARIES=$(CURDIR)/$(BIN) $(BIN)/six/kalamdb-server -- \
	    $(call gotest,six-nodes) -count=1 -timeout 1h $(call select,./tests/e2e,,_packages$$)
	cd examples/team-chat && KALAM_TEST_BINARIES=$(CURDIR)/$(BIN)/six npm test
	cd console && KALAM_TEST_BINARIES=$(CURDIR)/$(BIN)/six node ../sdk/typescript/test/run.mjs test/costs.test.mjs
	cd tests/clients/providers && npm ci --no-fund --no-audit --ignore-scripts && \
	    KALAM_TEST_BINARIES=$(CURDIR)/$(BIN)/six node --test journey.test.mjs

rolling: build former-server $(GOTESTSUM) ## test a rolling upgrade from the previous release, and a rollback
	@KALAM_FORMER_SERVER=$(FORMER_SERVER) $(call gotest,rolling) -count=1 $(call select,./tests/system/cluster,$(ROLLING))

upgrade-old: ## test that a stopped cluster from two releases ago opens, and that a node refuses to run beside it
	@$(MAKE) -s former-server FORMER=$(OLD_RELEASE)
	@KALAM_OLD_RELEASE_SERVER=$(CURDIR)/.cache/release-$(OLD_RELEASE)/kalamdb-server $(MAKE) -s rolling ROLLING='^TestOldRelease'

# The system test; see tests/system/README.md.
SYSTEM_SERVERS := $(BIN)/kalamdb-server-failpoint former-server s3-server
soak = KALAM_TEST_BINARIES=$(abspath $(BIN)) KALAM_FORMER_SERVER=$(FORMER_SERVER) \
    go test ./tests/system -vet=off -count=1 -v -timeout 0 -run TestSoak
DURATION ?= 30m
.PHONY: simulated scenarios soak greedy replay
# Simulated time costs a third as much on one processor.
SIMULATED ?=
simulated: $(GOTESTSUM) ## check a cluster's recovery from long outages in simulated time; SIMULATED= has flags
	@$(IN_MEMORY) $(call gotest,simulated) -count=1 -cpu 1 $(call select,./tests/system/simulated) $(SIMULATED)

scenarios: $(SYSTEM_SERVERS) $(GOTESTSUM) ## run the system test's fixed scenarios, and check their coverage
	@KALAM_FORMER_SERVER=$(FORMER_SERVER) $(call gotest,scenarios) -count=1 $(call select,./tests/system,,TestSoak)

soak: $(SYSTEM_SERVERS) ## run the system test with new seeds for DURATION= (default 30m); SOAK= has further flags
	KALAM_SEED=$${KALAM_SEED:-new} $(soak) -duration $(DURATION) $(SOAK)

GREEDY ?= -phases 2
greedy: $(SYSTEM_SERVERS) ## let a guest send the largest requests of every kind to one server and to three nodes; GREEDY= has flags
	for nodes in 1 3; do KALAM_SEED=$${KALAM_SEED:-new} $(soak) -runs 1 -workloads greedy -faults none -nodes $$nodes $(GREEDY) || exit; done

replay: $(SYSTEM_SERVERS) ## repeat the system test's saved FAILURE=; SOAK=-shrink reduces it
	$(soak) -replay '$(or $(FAILURE),$(error set FAILURE to a folder in bin/system-failures))' $(SOAK)

duckdb: build $(GOTESTSUM) ## read files of the cold tier with DuckDB, too (needs Node 20 and npm)
	cd tests/clients/foreign/duckdb && npm ci --no-fund --no-audit
	@KALAM_DUCKDB=1 $(call gotest,duckdb) -count=1 $(call select,./tests/clients/foreign/folder)

# The official Rust client, as it is published. cargo itself locks its folder and tracks the inputs.
OFFICIAL := $(KALAM_CACHE)/cargo
official: build $(GOTESTSUM) ## have the official Rust client use a server (needs cargo and a C compiler)
	cargo build -j$(JOBS) --manifest-path tests/clients/official/client/Cargo.toml --target-dir $(OFFICIAL)
	@KALAM_OFFICIAL_CLIENT=$(OFFICIAL)/debug/official $(call gotest,official) -count=1 $(call select,./tests/clients/official)

sdk: build $(BIN)/kalamdb-server-failpoint ## build the TypeScript client, run its tests and pack it into bin (needs Node 20 and npm)
	cd sdk/typescript && npm ci --no-fund --no-audit && npm pack --loglevel=error --pack-destination $(CURDIR)/$(BIN) && \
	    KALAM_TEST_BINARIES=$(CURDIR)/$(BIN) KALAM_TEST_JOBS=$(JOBS) npm test

.PHONY: sdk-build client
sdk-build:
	cd sdk/typescript && { [ -d node_modules ] || npm ci --no-fund --no-audit; } && npm run -s build

client: ## pack the TypeScript client into bin, without testing it (needs Node 20 and npm)
	@mkdir -p $(BIN)
	cd sdk/typescript && { [ -d node_modules ] || npm ci --no-fund --no-audit; } && \
	    npm pack --loglevel=error --pack-destination $(abspath $(BIN))

.PHONY: providers
providers: build sdk-build ## test sign-in, webhooks, mail and push against local services (needs Node 20, npm and Chromium)
	cd tests/clients/providers && npm ci --no-fund --no-audit --ignore-scripts && \
	    KALAM_TEST_BINARIES=$(CURDIR)/$(BIN) npm test

.PHONY: nextjs
nextjs: build sdk-build ## test the React hooks with React 18 and 19, and in a Next.js build (needs Node 20, npm and Chromium)
	cd tests/clients/nextjs && npm ci --no-fund --no-audit --ignore-scripts && \
	    KALAM_TEST_BINARIES=$(CURDIR)/$(BIN) npm test

# The client is tus-js-client, as it is published.
verify-uploads: build ## upload a gigabyte over 100 cut connections, and look for what is sent again (needs Node 20 and npm)
	cd sdk/typescript && npm ci --no-fund --no-audit && KALAM_TEST_BINARIES=$(CURDIR)/$(BIN) \
	    KALAM_UPLOAD_MB=1024 KALAM_UPLOAD_CUTS=100 npm test -- test/tus.test.mjs

examples/team-chat/node_modules: examples/team-chat/package-lock.json
	cd examples/team-chat && npm ci --loglevel=error && touch node_modules

.PHONY: team-chat
team-chat: build sdk-build examples/team-chat/node_modules ## start the example app with sample data (needs Node 20 and npm)
	cd examples/team-chat && KALAM_BIN=$(abspath $(BIN)) npm start

# The tests of chat build the client, which the others need too.
example: build examples/team-chat/node_modules ## play the examples chat and team-chat, and the templates, in Chromium (needs Node 20, npm and Chromium)
	cd examples/chat && KALAM_TEST_BINARIES=$(CURDIR)/$(BIN) npm test
	cd examples/team-chat && KALAM_TEST_BINARIES=$(CURDIR)/$(BIN) npm test
	cd examples/team-chat && KALAM_TEST_BINARIES=$(CURDIR)/$(BIN) npm run test:schema
	KALAM_TEST_BINARIES=$(CURDIR)/$(BIN) node sdk/typescript/test/run.mjs tests/clients/assistant/assistant.test.mjs \
	    tests/clients/templates/react.test.mjs tests/clients/templates/guide.test.mjs

.PHONY: templates
templates: build sdk-build ## check the templates' types, migrations and rules; KALAM_REWRITE=1 generates their files again (needs Node 20 and npm)
	KALAM_TEST_BINARIES=$(abspath $(BIN)) node sdk/typescript/test/run.mjs tests/clients/templates/files.test.mjs

PYTHON := $(CURDIR)/.cache/python/bin
.PHONY: python-tools
python-tools:
	@.ci/cached python 'command -v python3; python3 -VV; cat sdk/python/requirements-dev.txt' \
	    'python3 -m venv "$$OUT"; "$$OUT/bin/pip" install -q --no-compile --no-deps --disable-pip-version-check -r sdk/python/requirements-dev.txt'

# With CI=true, the summary of pytest has whole messages.
PYTEST = cd sdk/python && CI=true KALAM_TEST_BINARIES=$(abspath $(BIN)) $(PYTHON)/pytest -q -ra --color=no
python: build lint-python ## check the Python package and test it against a server (needs Python 3.11 with venv)
	$(PYTEST)

.PHONY: lint-clients lint-python lint-site smoke-typescript smoke-python smoke-mysql smoke-browser
lint-clients: lint-python lint-site sdk-build templates examples/team-chat/node_modules ## run the linters and type checkers of the clients, examples and Python scripts (needs Node 20, npm and Python 3.11)
	@$(MAKE) -s -C tests/clients/mysqlclients lint
	cd examples/team-chat && npm run -s check
	cd examples/chat && npm install --no-fund --no-audit --loglevel=error && npx tsc
lint-python: python-tools
	cd sdk/python && $(PYTHON)/ruff check . && $(PYTHON)/ruff format --check . && \
	    $(PYTHON)/mypy --cache-dir $(PYTHON)/../mypy
	cd sdk/python && f=../../tests/bench/recovery.py && $(PYTHON)/ruff check --config pyproject.toml $$f && \
	    $(PYTHON)/ruff format --check --config pyproject.toml $$f && \
	    MYPYPATH=src $(PYTHON)/mypy --cache-dir $(PYTHON)/../mypy $$f

smoke-typescript: build sdk-build ## run the TypeScript client's tests of queries and live queries
	cd sdk/typescript && KALAM_TEST_BINARIES=$(abspath $(BIN)) KALAM_TEST_JOBS=$(JOBS) \
	    npm test -- test/sql.test.mjs test/live.test.mjs
smoke-python: build python-tools ## run the Python client's tests of queries and live queries
	$(PYTEST) tests/test_query.py tests/test_live.py
smoke-mysql: build $(GOTESTSUM) ## use a server with PyMySQL and SQLAlchemy
	@$(MAKE) -s -C tests/clients/mysqlclients python
	@$(call mysqlclients,^TestKalamDB_clients/^(pymysql|sqlalchemy)$$)
smoke-browser: build console/node_modules ## open the console's pages in Chromium
	cd console && KALAM_TEST_BINARIES=$(abspath $(BIN)) node ../sdk/typescript/test/run.mjs test/pages.test.mjs

.PHONY: real-model
real-model: build $(GOTESTSUM) ## run the assistant template with llama.cpp, Ollama and small models, which it downloads (needs micromamba, and Python with venv)
	@.ci/cached real-model 'cat tests/clients/realmodel/install' 'tests/clients/realmodel/install "$$OUT"'
	@KALAM_TEST_MODELS=$(CURDIR)/.cache/real-model $(call gotest,$@,testname) -count=1 ./tests/clients/realmodel

SITE_TOOLS := .cache/site/bin
.PHONY: site
site: lint-site ## build the manual as a web site in bin/site, with search and llms.txt, for SITE_URL= (needs Python 3.11 with venv)
	$(SITE_TOOLS)/mkdocs build --config-file packaging/site/mkdocs.yml
lint-site:
	@.ci/cached site 'command -v python3; python3 -VV; cat packaging/site/requirements.txt' \
	    'python3 -m venv "$$OUT"; "$$OUT/bin/pip" install -q --no-compile --no-deps --disable-pip-version-check -r packaging/site/requirements.txt'
	$(SITE_TOOLS)/ruff check --config sdk/python/pyproject.toml packaging/site
	$(SITE_TOOLS)/ruff format --check --config sdk/python/pyproject.toml packaging/site
	$(SITE_TOOLS)/mypy --strict --cache-dir $(SITE_TOOLS)/../mypy packaging/site

.PHONY: vulncheck
vulncheck: ## look for known vulnerabilities that the code can reach (needs vuln.go.dev)
	@$(call gotool,internal/tools,govulncheck)
	.cache/govulncheck/govulncheck -tags $(TAGS) $(API_MODULES:%=./%/...)

mysqlclients = KALAM_MYSQL_CLIENTS=$(CURDIR)/.cache/mysqlclients $(call gotest,$@,testname) -count=1 \
    $(call select,./tests/clients/mysqlclients,$(1))
.PHONY: mysql-clients mysql-clients-oracle mysql-clients-install
mysql-clients-install: $(GOTESTSUM)
	@$(MAKE) -s -j5 -C tests/clients/mysqlclients all lint
mysql-clients: build mysql-clients-install ## use a server with MySQL's drivers, ORMs and tools (needs npm, Python 3.11, Maven, micromamba and Chromium)
	@$(call mysqlclients,^TestKalamDB)
mysql-clients-oracle: mysql-clients-install ## run the same programs against MySQL 8.4 (KALAM_MYSQLD names its mysqld)
	@$(call mysqlclients,^TestMySQL)

.PHONY: mysql-suites django-suite sqlalchemy-suite mlflow-suite
mysql-suites: django-suite sqlalchemy-suite mlflow-suite ## run Django's and SQLAlchemy's own tests and MLflow's migrations, and compare with MySQL 8.4 (needs KALAM_MYSQLD and Python 3.11); ONLY= selects tests
django-suite sqlalchemy-suite mlflow-suite: %-suite: build
	@$(MAKE) -s -C tests/clients/mysqlclients shell
	@$(MAKE) -s -C tests/sql/mysqlsuites $*
	@$(MAKE) -s -C tests/sql/mysqlsuites lint SUITE=$*
	@go run ./tests/sql/mysqlsuites -bin $(BIN)/kalamdb-server -cache '$(KALAM_CACHE)' $* $(ONLY)

# What a release hands out. Platforms that are not among SERVERS get the shell alone.
PLATFORMS ?= linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64
SERVERS   ?= $(filter-out windows/%,$(PLATFORMS))
dist: ## build all packages in bin/dist, for PLATFORMS= (needs xz)
	@mkdir -p .cache
	GOWORK=off go -C packaging/dist build -o ../../.cache/dist .
	.cache/dist -out $(BIN)/dist -version $(VERSION) -revision $(REVISION) \
	    -time $$(git log -1 --format=%ct) -platforms "$(PLATFORMS)" -servers "$(SERVERS)"

native-packages: ## run dist and test-dist for this platform only
	@$(MAKE) dist PLATFORMS=$$(go env GOOS)/$$(go env GOARCH)
	@$(MAKE) test-dist

test-dist: $(GOTESTSUM) ## install the packages of bin/dist elsewhere and try the README's commands (root does all of it)
	GOWORK=off go -C packaging/dist test -v ./...
	@KALAM_TEST_DIST=$(CURDIR)/$(BIN)/dist $(call gotest,dist,standard-verbose) -count=1 $(call select,./tests/release/packages)

# The browser is Debian's package chromium.
minutes: test-dist ## say how long it takes from nothing to a first row and to a live query in a browser, by each package of bin/dist and by go install
	KALAM_RELEASE=nothing go test -count=1 -vet=off -timeout 1h -v -run fromNothing ./tests/release/tagrelease

clean: ## remove what build made; never the data
	rm -f $(BIN)/kalamdb-server $(BIN)/kalamdb-server-small $(BIN)/kalam \
	    $(BIN)/kalamdb-server-failpoint
	rm -rf $(BIN)/dist .cache sdk/typescript/dist sdk/typescript/node_modules \
	    $(wildcard examples/*/node_modules) examples/team-chat/dist $(ESLINT_DIR)/node_modules $(RESULTS) tests/clients/foreign/duckdb/node_modules \
	    tests/clients/providers/node_modules tests/clients/nextjs/node_modules tests/clients/nextjs/build console/node_modules
