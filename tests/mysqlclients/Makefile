# Installs the pinned clients in the folder INTO. A client whose installer is missing is reported
# as skipped, and so are its tests.
CONNECTOR_J := 9.4.0
MYSQL       := 8.4

# with PROGRAM,TARGET,CLIENTS
with = +@if command -v $(1) > /dev/null; then $(MAKE) -s $(INTO)/$(2); \
    else ../../.ci/skip "$(3) ($(1) is not installed)"; fi

.PHONY: all node python gorm jdbc shell
all: node python gorm jdbc shell

node:
	$(call with,npm,node/installed,MySQL clients in JavaScript)
$(INTO)/node/installed: node/package.json node/package-lock.json
	mkdir -p $(@D) && cp $^ $(@D)
	cd $(@D) && npm ci --no-fund --no-audit --ignore-scripts --loglevel=error
	touch $@

python:
	$(call with,python3,python/installed,MySQL clients in Python)
	@[ ! -e $(INTO)/python/installed ] || \
	    { $(INTO)/python/bin/ruff check -q python && $(INTO)/python/bin/ruff format -q --check python; }
$(INTO)/python/installed: python/requirements.txt
	python3 -m venv $(@D)
	$(@D)/bin/pip install -q --no-compile --disable-pip-version-check -r $<
	touch $@

# GORM has a module of its own, in a folder that go build ./... leaves out.
gorm:
	@GOWORK=off go -C testdata/gorm build -ldflags='-s -w' -o $(INTO)/gorm .

jdbc:
	$(call with,mvn,jdbc/installed,JDBC)
$(INTO)/jdbc/installed: Makefile
	rm -rf $(@D)
	mvn -q -B dependency:copy -Dartifact=com.mysql:mysql-connector-j:$(CONNECTOR_J) -DoutputDirectory=$(@D)
	touch $@

shell:
	$(call with,micromamba,mysql/installed,the mysql shell and mysqldump)
$(INTO)/mysql/installed: Makefile
	rm -rf $(@D)
	micromamba create -y -q -p $(@D) -c conda-forge 'mysql-client=$(MYSQL)'
	touch $@
