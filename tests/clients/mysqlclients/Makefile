# Installs the pinned clients in .cache/mysqlclients, for make mysql-clients in the root folder. A
# client whose installer is missing is left out, and its tests report that they are skipped.
INTO         := $(abspath ../../../.cache/mysqlclients)
CONNECTOR_J  := com.mysql:mysql-connector-j:26.10.0
MAVEN_PLUGIN := org.apache.maven.plugins:maven-dependency-plugin:3.11.0
MYSQL        := 8.4.2

# install CHECK,FOLDER,INPUTS,BUILD calls .ci/cached if the command CHECK succeeds.
install = @if { $(1); } > /dev/null 2>&1; then \
    ../../../.ci/cached mysqlclients/$(2) '$(3)' '$(4); touch "$$OUT/installed"'; fi

.PHONY: all node python gorm jdbc shell lint
all: node python gorm jdbc shell

node:
	$(call install,command -v npm,node,node --version; cat node/package*.json, \
	    cp node/package*.json "$$OUT"; cd "$$OUT"; npm ci --no-fund --no-audit --ignore-scripts --loglevel=error)

HAS_PYTHON := python3 -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 15))'
python:
	$(call install,$(HAS_PYTHON),python,command -v python3; python3 -VV; cat python/requirements.txt, \
	    python3 -m venv "$$OUT"; "$$OUT/bin/pip" install -q --no-compile --disable-pip-version-check -r python/requirements.txt)

# make verify-eslint checks the JavaScript.
PYTHON := $(INTO)/python/bin
lint: python
	@if [ ! -e $(INTO)/python/installed ]; then \
	    exec ../../../.ci/skip "ruff and mypy (Python 3.15 with venv is not installed)"; fi; \
	cd python && $(PYTHON)/ruff check -q --no-cache . && $(PYTHON)/ruff format -q --no-cache --check . && \
	    $(PYTHON)/mypy --no-error-summary --cache-dir $(INTO)/python/mypy .

# GORM has a module of its own, in a folder that go build ./... leaves out.
gorm:
	@GOWORK=off go -C testdata/gorm build -ldflags='-s -w' -o $(INTO)/gorm .

jdbc:
	$(call install,command -v mvn && command -v javac,jdbc,:, \
	    mvn -q -B $(MAVEN_PLUGIN):copy -Dartifact=$(CONNECTOR_J) -DoutputDirectory="$$OUT")

shell:
	$(call install,command -v micromamba,mysql,:, \
	    rmdir "$$OUT"; micromamba create -y -q -p "$$OUT" -c conda-forge mysql-client=$(MYSQL))
