# Installs each suite as a Python environment in .cache/mysqlsuites, for the root folder's Makefile.
PIP := "$$OUT/bin/pip" -q --disable-pip-version-check

# install NAME,PACKAGE installs NAME/requirements.txt, and unpacks the source archive of PACKAGE,
# which has the tests, as the environment's folder src. requirements.txt pins its version.
install = @../../../.ci/cached mysqlsuites/$(1) 'command -v python3; python3 -VV; cat $(1)/requirements.txt' \
    'python3 -m venv "$$OUT"; $(PIP) install -r $(1)/requirements.txt; mkdir "$$OUT/src"; \
    $(PIP) download --no-deps --no-binary $(2) -d "$$OUT" $$(grep -i "^$(2)==" $(1)/requirements.txt); \
    tar -xzf "$$OUT"/*.tar.gz -C "$$OUT/src" --strip-components 1; rm "$$OUT"/*.tar.gz'

.PHONY: django sqlalchemy mlflow lint
django:
	$(call install,django,Django)

sqlalchemy:
	$(call install,sqlalchemy,SQLAlchemy)

mlflow:
	@../../../.ci/cached mysqlsuites/mlflow 'command -v python3; python3 -VV; cat mlflow/requirements.txt' \
	    'python3 -m venv "$$OUT"; $(PIP) install -r mlflow/requirements.txt'

# lint checks the folder SUITE with the tools and rules of tests/clients/mysqlclients.
TOOLS := $(abspath ../../../.cache/mysqlclients)
RULES := ../../clients/mysqlclients/python/pyproject.toml
lint:
	@$(MAKE) -s -C ../../clients/mysqlclients python
	@$(TOOLS)/python/bin/ruff check -q --no-cache --config $(RULES) $(SUITE)
	@$(TOOLS)/python/bin/ruff format -q --no-cache --check --config $(RULES) $(SUITE)
	@$(TOOLS)/python/bin/mypy --no-error-summary --cache-dir $(TOOLS)/mypy-$(SUITE) --config-file $(RULES) \
	    --python-executable ../../../.cache/mysqlsuites/$(SUITE)/bin/python $(SUITE)
