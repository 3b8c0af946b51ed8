# The benchmarks. Run them on an idle machine.

BENCHTIME ?= 5s

bench: build ## print figures as lines of JSON
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -time $(BENCHTIME)

short-bench: ## run the benchmarks briefly, to see that they work
	@$(MAKE) bench BENCHTIME=300ms
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -time 100ms -million 2000 -only '^history$$'

MESSAGES ?= 10000
bench-sql: build ## measure an app's statements beside MariaDB, and inserts under its live queries, with MESSAGES= rows
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -time $(BENCHTIME) -only '^sql$$' -messages $(MESSAGES)

bench-ageing: build s3-server ## measure team chat with MESSAGES= old messages in a distant bucket; BENCH_AGEING= has flags, such as -data
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -time $(BENCHTIME) -only '^ageing$$' -messages $(MESSAGES) $(BENCH_AGEING)

bench-search: build ## measure word search over 100,000 messages beside PostgreSQL
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -time $(BENCHTIME) -only '^search$$'

bench-mysql: build ## run sysbench's oltp_point_select and oltp_read_write beside MariaDB, in rounds of BENCHTIME= (needs both)
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -time $(BENCHTIME) -only '^sysbench$$'

VECTORS ?= 20000,200000
bench-vectors: build ## search VECTORS= embeddings beside pgvector; POSTGRES_BIN= is the folder of a PostgreSQL that has it
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -time $(BENCHTIME) -only '^vectors$$' -vectors $(VECTORS)

bench-retrieval: build python-tools ## measure and write only the retrieval figures of docs/reference/benchmarks.md (needs Python 3.15 with venv)
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -python $(PYTHON)/python -record-retrieval docs/reference/benchmarks-retrieval.json
	go run ./tests/tools/docgen

BENCH_DOCS ?= -time 3s
bench-history: build ## measure and write only the figures of HISTORY and undo in docs/reference/benchmarks.md; BENCH_DOCS= has flags
	@go run ./tests/bench -bin $(BIN)/kalamdb-server $(BENCH_DOCS) -record-history docs/reference/benchmarks-history.json
	go run ./tests/tools/docgen

bench-plans: build ## measure and write only the figures of chat products' queries in docs/reference/benchmarks.md (needs MySQL 8.4: make mysqld)
	@go run ./tests/bench -bin $(BIN)/kalamdb-server $(BENCH_DOCS) -record-plans docs/reference/benchmarks-plans.json
	go run ./tests/tools/docgen

bench-large: build ## measure and write only the figures of large tables in docs/reference/benchmarks.md (needs PostgreSQL); BENCH_DOCS= has flags, such as -rows
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -time 3s $(BENCH_DOCS) -record-large docs/reference/benchmarks-large.json
	go run ./tests/tools/docgen

bench-small: build ## measure and write only the CPU time of small requests in docs/reference/benchmarks.md (needs PostgreSQL)
	@go run ./tests/bench -bin $(BIN)/kalamdb-server $(BENCH_DOCS) -record-small docs/reference/benchmarks-small.json
	go run ./tests/tools/docgen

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
profile: build ## record the profile that guides the compiler, from the benchmarks and the example apps (about 15 minutes; needs sysbench, MariaDB and PostgreSQL)
	@for program in sysbench mariadbd; do PATH="$$PATH:/usr/sbin" command -v $$program > /dev/null || \
	    { echo "install $$program: without it, the profile would leave out some benchmarks"; exit 1; }; done
	@set -e; dir=$$(mktemp -d); trap 'rm -rf $$dir' EXIT; cp $(BIN)/kalamdb-server $$dir; \
	KALAM_CPU_PROFILES=$$dir go run ./tests/bench -bin $$dir/kalamdb-server -time 3s -million 100000 \
	    -rows 150000 -only '$(PROFILED)' > /dev/null; \
	go tool pprof -proto -output $(PROFILE) $$(find $$dir -name '*.pprof' -size +0)

capacity = go run ./tests/bench -bin $(BIN)/kalamdb-server -time $(BENCHTIME) -only '^capacity$$' -nodes 3,6,9
bench-cluster: build ## measure the capacity of clusters against one server; BENCH_CLUSTER= has flags
	@$(capacity) $(BENCH_CLUSTER)

record_capacity = $(capacity) -record-capacity docs/reference/benchmarks-capacity.json
bench-capacity: build ## measure and write the capacity of clusters for a chat in the README and docs/operate/capacity.md; BENCH_CLUSTER= has flags
	@$(record_capacity) $(BENCH_CLUSTER)
	go run ./tests/tools/docgen

bench-mixes: build ## measure and write the capacity of six nodes for the other mixes in docs/operate/capacity.md
	@$(record_capacity) -route random -nodes 6 -mix call,groups,profiles,read,shared
	go run ./tests/tools/docgen

recovery = go run ./tests/bench -bin $(BIN)/kalamdb-server -python $(PYTHON)/python
recovery: build sdk-build python-tools ## check how soon the three clients recover from faults of the network, in 5 minutes (needs root, Node 26 and Python 3.15)
	@$(recovery) -only '^recovery$$'
bench-recovery: build sdk-build python-tools ## run recovery, and write its figures in docs/reference/benchmarks.md
	@$(recovery) -record-recovery docs/reference/benchmarks-recovery.json
	go run ./tests/tools/docgen

bench-replication: build ## measure three nodes: idle cost, inserts, failover and catching up; BENCH_REPLICATION= has flags
	@go run ./tests/bench -bin $(BIN)/kalamdb-server -time 10s -only '^replication$$' $(BENCH_REPLICATION)
