# The checks of make verify, and their twins for make fix.

CHECKS := fmt vet lint static eslint console api tidy work docs

lint: verify-vet verify-lint verify-static ## go vet, the house rules and staticcheck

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
fix-docs:
	go run ./tests/tools/docgen

vulncheck: ## look for known vulnerabilities that the code can reach (needs vuln.go.dev)
	@$(call gotool,internal/tools,govulncheck)
	.cache/govulncheck/govulncheck -tags $(TAGS) $(API_MODULES:%=./%/...)
