# The Go suites that make test leaves out. .ci/suites.sh lists those of the gate and of test-all.

FUZZTIME ?= 200000x
COUNT    ?= 20

test-system: ## run the tests with server processes, clusters, crashes and the race detector
	@. .ci/suites.sh && .ci/suite $$system

test-packages: ## run the tests with archives, other languages, browsers and outside servers
	@. .ci/suites.sh && .ci/suite $$packages

# The tests of releases mostly wait, so they run beside the others.
e2e: test-programs ## run the end-to-end tests of a server and the shell, and open the data of all earlier releases
	@$(call gotest,$@) -p 3 $(call select,$(E2E_PKGS:%=./%),,_packages$$)

# Suites with clusters have -p 1, so that go test builds no package while another one runs.
ROLLING := ^Test(Rolling|Rollback|RollbackFromBackup|FormerDefinitions)$$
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

# Packages that run under the race detector: the concurrent ones, with fewer rounds of their
# random tests. The slowest come first.
RACE ?= -short
RACE_SLOW_PKGS  := ./core/engine ./flows ./server/ws ./core/cold ./core/owner ./core/backup
RACE_QUICK_PKGS := ./flows/topics ./flows/internal/... ./core/replica/... ./live/... \
             ./core/apply/... ./core/audit ./core/group ./core/remote ./core/route ./core/schedule \
             ./server/front ./server/internal/mysql/... ./server/uploads ./core/job ./core/files \
             ./core/internal/files/filelink ./core/internal/shards/remoteshard ./core/internal/shards/shardfiles \
             ./internal/fair ./internal/memory ./core/internal/limits/quota \
             ./store/memkv/... ./commons/... ./cli/client/... ./cli/internal/connpool ./internal/transport/mux ./cli/verify/...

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

test-six-nodes: build $(GOTESTSUM) sdk-build examples/team-chat/node_modules console/node_modules ## run the end-to-end tests that neither stop nor configure their server, the team chat, the console's costs and the public app on six nodes behind a round-robin proxy
	go build -o $(BIN)/six/kalamdb-server ./tests/system/sixnodes && cp $(BIN)/kalam $(BIN)/six/
	KALAM_TEST_BINARIES=$(CURDIR)/$(BIN) $(BIN)/six/kalamdb-server -- \
	    $(call gotest,six-nodes) -count=1 -timeout 1h $(call select,./tests/e2e,,_packages$$)
	cd examples/team-chat && KALAM_TEST_BINARIES=$(CURDIR)/$(BIN)/six npm test
	cd console && KALAM_TEST_BINARIES=$(CURDIR)/$(BIN)/six node ../sdk/typescript/test/run.mjs test/costs.test.mjs
	cd tests/clients/providers && npm ci --no-fund --no-audit --ignore-scripts && \
	    KALAM_TEST_BINARIES=$(CURDIR)/$(BIN)/six node --test --test-reporter=tap journey.test.mjs

rolling: build former-server $(GOTESTSUM) ## test a rolling upgrade from the previous release, and a rollback
	@KALAM_FORMER_SERVER=$(FORMER_SERVER) $(call gotest,rolling) -count=1 $(call select,./tests/system/cluster,$(ROLLING))

upgrade-old: ## test that a stopped cluster from two releases ago opens, and that a node refuses to run beside it
	@$(MAKE) -s former-server FORMER=$(OLD_RELEASE)
	@KALAM_OLD_RELEASE_SERVER=$(CURDIR)/.cache/release-$(OLD_RELEASE)/kalamdb-server $(MAKE) -s rolling ROLLING='^TestOldRelease'

story: build $(BIN)/kalamdb-server-failpoint sdk-build s3-server former-server former-clients ## follow a chat from its template to a restore, and an app of the previous release through the upgrade; KALAM_STORY_ROWS=6000 is quicker (needs Node 26, npm and openssl)
	KALAM_TEST_BINARIES=$(abspath $(BIN)) KALAM_FORMER_SERVER=$(FORMER_SERVER) KALAM_FORMER_CLIENTS=$(FORMER_CLIENTS) \
	    KALAM_TEST_FILE_MS=3600000 node sdk/typescript/test/run.mjs $(wildcard tests/story/*.test.mjs)

# The system test; see tests/system/README.md.
SYSTEM_SERVERS := $(BIN)/kalamdb-server-failpoint former-server s3-server
soak = KALAM_TEST_BINARIES=$(abspath $(BIN)) KALAM_FORMER_SERVER=$(FORMER_SERVER) \
    go test ./tests/system -vet=off -count=1 -v -timeout 0 -run TestSoak
DURATION ?= 30m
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

live-calls: $(SYSTEM_SERVERS) ## change rows and rights under live calls on six nodes, with failovers
	KALAM_SEED=$${KALAM_SEED:-new} $(soak) -runs 3 -phases 6 -nodes 6 -workloads calls -faults kill,move-leader,pause-leader

replay: $(SYSTEM_SERVERS) ## repeat the system test's saved FAILURE=; SOAK=-shrink reduces it
	$(soak) -replay '$(or $(FAILURE),$(error set FAILURE to a folder in bin/system-failures))' $(SOAK)

# A number of inputs and not a time: a target that is stopped by the clock may
# fail with "context deadline exceeded" and nothing found (golang/go#75804).
# Minimizing has a limit too. Go would spend up to a minute on each input that reaches new code.
fuzz: ## run every fuzz target, or those of PKG=, for FUZZTIME (default 200000x, that many inputs)
	@set -e; files=$$(grep -rlE '^func Fuzz' $(if $(PKG),$(PKG)/*_test.go,$(TEST_FILES))) || \
	    { echo "$(PKG) has no fuzz target; set PKG to the folder of a package that has one"; exit 1; }; \
	for f in $$files; do \
	    for t in $$(sed -nE 's/^func (Fuzz[A-Za-z0-9_]+)\(.*/\1/p' $$f); do \
	        echo "$$t in $$(dirname $$f)"; \
	        go test -run '^$$' -fuzz "^$$t\$$" -fuzztime $(FUZZTIME) -fuzzminimizetime 500x ./$$(dirname $$f); \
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

emulators: build $(GOTESTSUM) ## test Azure and Google storages against emulators (needs Node 26 and npm)
	@$(call gotool,internal/tools/gcs,fake-gcs-server)
	@.ci/cached azurite 'cat internal/tools/azurite/package-lock.json' \
	    'cp internal/tools/azurite/*.json "$$OUT"; cd "$$OUT"; npm ci --no-fund --no-audit --ignore-scripts --loglevel=error'
	@KALAM_TEST_AZURITE=$(CURDIR)/.cache/azurite/node_modules/.bin/azurite-blob \
	KALAM_TEST_FAKE_GCS=$(CURDIR)/.cache/fake-gcs-server/fake-gcs-server $(call gotest,$@) -count=1 $(call select,./tests/system/emulators)

short-bucket: build s3-server $(GOTESTSUM) ## back up to a slow S3 server for 15 seconds
	@$(call gotest,bucket,standard-verbose) -count=1 $(call select,./tests/system/bucket) -objects 300 -duration 15s

SLOW_BUCKET ?= -objects 5000 -duration 30m
slow-bucket: build s3-server ## measure the lag of a continuous backup to a slow S3 server with 5,000 objects, for 30 minutes
	KALAM_TEST_BINARIES=$(abspath $(BIN)) go test ./tests/system/bucket -vet=off -count=1 -v -timeout 0 $(SLOW_BUCKET)

NOISY ?= -duration 10m
noisy: build ## measure quiet users while ten others send the most expensive requests, for 10 minutes
	KALAM_TEST_BINARIES=$(abspath $(BIN)) go test ./tests/system/noisy -vet=off -count=1 -v -timeout 0 $(NOISY)

MOVING ?= -rows 1000000 -owners 10000
moving: build ## move a million rows of 10,000 owners in and out again, and compare them
	KALAM_TEST_BINARIES=$(abspath $(BIN)) go test ./tests/e2e/moving -vet=off -count=1 -v -timeout 0 -run InAndOut $(MOVING)

ORACLE ?= -statements 1000000
oracle: ## compare a million random statements with MySQL 8.4 (KALAM_MYSQLD names its mysqld); KALAM_SEED=new tries new ones
	go test ./tests/sql/oracle -vet=off -count=1 -v -timeout 0 -run '_packages$$' $(ORACLE)

crash-files: build $(BIN)/kalamdb-server-failpoint ## kill the server while 10,000 files are stored and deleted, and look for what is lost or left
	KALAM_TEST_BINARIES=$(abspath $(BIN)) go test ./tests/system/crash -run 'TestFiles$$' -count=1 -v -file-operations 10000

crash-flows: build $(BIN)/kalamdb-server-failpoint ## kill the server 200 times while a flow has 100,000 runs of five steps, then 200 times under random flows, and look for what is lost, wrong or done twice
	KALAM_TEST_BINARIES=$(abspath $(BIN)) go test ./tests/system/crash -run 'TestFlows$$' -count=1 -v -timeout 2h -flow-runs 100000 -flow-kills 200
	KALAM_TEST_BINARIES=$(abspath $(BIN)) go test ./tests/system/crash -run 'TestRandomFlows$$' -count=1 -v -timeout 2h -flow-sets 50
