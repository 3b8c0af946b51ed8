# Installs the pinned clients in the folder INTO. A client whose installer is missing is left out,
# and its tests report that they are skipped.
CONNECTOR_J  := com.mysql:mysql-connector-j:9.4.0
MAVEN_PLUGIN := org.apache.maven.plugins:maven-dependency-plugin:2.8
MYSQL        := 8.4.2

# with CHECK,FOLDER installs into FOLDER if the command CHECK succeeds.
with = +@if { $(1); } > /dev/null 2>&1; then $(MAKE) -s $(INTO)/$(2)/installed; fi

.PHONY: all node python gorm jdbc shell lint
all: node python gorm jdbc shell

node:
	$(call with,command -v npm,node)
$(INTO)/node/installed: node/package.json node/package-lock.json
	mkdir -p $(@D) && cp $^ $(@D)
	cd $(@D) && npm ci --no-fund --no-audit --ignore-scripts --loglevel=error
	touch $@

HAS_PYTHON := python3 -c 'import ensurepip, sys; sys.exit(sys.version_info < (3, 11))'
python:
	$(call with,$(HAS_PYTHON),python)
$(INTO)/python/installed: python/requirements.txt
	python3 -m venv $(@D)
	$(@D)/bin/pip install -q --no-compile --disable-pip-version-check -r $<
	touch $@

# make verify-eslint checks the JavaScript.
PYTHON := $(INTO)/python/bin
lint: python
	@if [ ! -e $(INTO)/python/installed ]; then \
	    ../../.ci/skip "ruff and mypy (Python 3.11 with venv is not installed)"; exit 0; fi; \
	cd python && $(PYTHON)/ruff check -q --no-cache . && $(PYTHON)/ruff format -q --no-cache --check . && \
	    $(PYTHON)/mypy --no-error-summary --cache-dir $(INTO)/mypy .

# GORM has a module of its own, in a folder that go build ./... leaves out.
gorm:
	@GOWORK=off go -C testdata/gorm build -ldflags='-s -w' -o $(INTO)/gorm .

jdbc:
	$(call with,command -v mvn && command -v javac,jdbc)
$(INTO)/jdbc/installed: Makefile
	rm -rf $(@D)
	mvn -q -B $(MAVEN_PLUGIN):copy -Dartifact=$(CONNECTOR_J) -DoutputDirectory=$(@D)
	touch $@

shell:
	$(call with,command -v micromamba,mysql)
$(INTO)/mysql/installed: Makefile
	rm -rf $(@D)
	micromamba create -y -q -p $(@D) -c conda-forge 'mysql-client=$(MYSQL)'
	touch $@
