# The everyday targets. They need only Go, git and make; the other targets are in mk/.

# A workspace has no root module, so the targets go over this list.
MODULES := commons store sql live core flows server cli internal tests

PKGS      := $(MODULES:%=./%/...)
TEST_FILES = --include='*_test.go' --exclude-dir=node_modules $(MODULES)
BIN       := bin
JOBS      ?= 2

.DEFAULT_GOAL := help
include mk/go.mk mk/checks.mk mk/suites.mk mk/clients.mk mk/dart.mk mk/benchmarks.mk mk/release.mk

MAIN_TARGETS := run build demo team-chat test verify fix docs test-all dist clean help-all
describe = sed -nE 's/^($(1)):.*\#\# /\1	/p' $(MAKEFILE_LIST)
help:
	@$(foreach target,$(MAIN_TARGETS),$(call describe,$(target)) | expand -t 12;)
	@printf '\nRun .ci/run before you submit a change; see CONTRIBUTING.md.\n'

help-all: ## list more targets: single suites, benchmarks and releasing
	@$(call describe,[a-z0-9-]+) | sort | expand -t 22

run: build ## build and start the server; its data is in bin/data
	@exec $(BIN)/kalamdb-server

build: ## build bin/kalamdb-server and bin/kalam
	$(GOBUILD) -o $(BIN)/kalamdb-server ./server/cmd/kalamdb-server
	$(GOBUILD) -o $(BIN)/kalam ./cli/cmd/kalam

small: ## build bin/kalamdb-server-small, for one server without clouds, Redis and badger
	$(GOBUILD) -tags=kalamdb_lean,$(TAGS) -o $(BIN)/kalamdb-server-small ./server/cmd/kalamdb-server

demo: build ## load real messages into a server of its own, with a live query running
	@go run ./tests/e2e/demo/cmd/kalamdb-demo -bin $(BIN)/kalamdb-server

team-chat: build sdk-build examples/team-chat/node_modules ## start the example app with sample data (needs Node 26 and npm)
	cd examples/team-chat && KALAM_BIN=$(abspath $(BIN)) npm start

support-inbox: build sdk-build ## start the example of a support inbox (needs Node 26 and npm)
	cp sdk/typescript/dist/kalamdb.min.js examples/support-inbox/public/
	$(BIN)/kalam dev examples/support-inbox

test: build $(GOTESTSUM) ## run the quick tests; PKG=core/engine and TEST=TestName select some
	@KALAM_TEST_TIER=quick $(IN_MEMORY) $(call gotest,quick) -p 4 $(call select,$(QUICK_PKGS),,_(system|packages)$$)

test-all: ## run every suite, which takes hours; run it again to continue where it stopped
	$(if $(filter-out KEEP=% JOBS=% PGO=%,$(MAKEOVERRIDES)),$(error test-all takes only KEEP, JOBS and PGO; give other variables to a single suite))
	@.ci/all $(if $(filter yes,$(KEEP)),--keep)

verify: $(CHECKS:%=verify-%) ## check formatting, linters, exported names and generated pages

fix: $(CHECKS:%=fix-%) ## fix what verify finds, where a program can

docs: fix-docs ## write the generated reference under docs/reference

clean: ## remove everything that was built, but not the data
	rm -f $(BIN)/kalamdb-server $(BIN)/kalamdb-server-small $(BIN)/kalam \
	    $(BIN)/kalamdb-server-failpoint
	rm -rf $(BIN)/dist .cache sdk/typescript/dist sdk/typescript/node_modules \
	    $(wildcard examples/*/node_modules) examples/team-chat/dist $(ESLINT_DIR)/node_modules $(RESULTS) tests/clients/foreign/duckdb/node_modules \
	    tests/clients/providers/node_modules tests/clients/nextjs/node_modules tests/clients/nextjs/build console/node_modules \
	    tests/clients/phone/node_modules tests/clients/phone/build

# Every target with a plain name is a command, not a file.
.PHONY: FORCE $(shell sed -nE 's/^([a-z0-9 -]+):( .*)?$$/\1/p' $(MAKEFILE_LIST))
