# The Dart client, in sdk/dart.

# With micromamba the SDK has a fixed version, so that its formatter and lints don't change.
HAS_MICROMAMBA := $(shell command -v micromamba)
DART := $(if $(HAS_MICROMAMBA),$(CURDIR)/.cache/dart/bin/dart,$(shell command -v dart))
DART_VERSION := 3.12.1
export DASH__SUPPRESS_ANALYTICS := true

# in_dart runs the command $(1) in sdk/dart, or reports a skip if there is no SDK.
in_dart = $(if $(DART),cd sdk/dart && $(1),.ci/skip "$@ (neither micromamba nor dart is installed)")
# dart_tests runs the test programs $(1), all of them even after a failure.
dart_tests = $(call in_dart,failed=0; for test in $(1); do \
    KALAM_TEST_BINARIES=$(abspath $(BIN)) $(DART) --enable-asserts $$test || failed=1; done; exit $$failed)

# conda-forge's package lacks the file "version", without which the analyzer crashes.
dart-sdk:
	@[ -z "$(HAS_MICROMAMBA)" ] || .ci/cached dart : \
	    'rmdir "$$OUT"; micromamba create -y -q -p "$$OUT" -c conda-forge dart-sdk=$(DART_VERSION); echo $(DART_VERSION) > "$$OUT/version"'
	@$(if $(DART),cd sdk/dart && $(DART) pub get --offline > /dev/null)

dart: build lint-dart ## check the Dart client and test it against a server (needs micromamba or Dart 3.12)
	@$(call dart_tests,test/*_test.dart)
dart-apps: build dart-sdk sdk-build examples/team-chat/node_modules ## test the generated Dart classes, the Flutter guide and the terminal chat (needs micromamba or Dart 3.12, Node 26, npm and Chromium)
	@$(call in_dart,KALAM_TEST_BINARIES=$(abspath $(BIN)) KALAM_TEST_DART=$(DART) \
	    node ../typescript/test/run.mjs $(abspath $(wildcard tests/clients/dart/*.test.mjs)))
lint-dart: dart-sdk ## check the format of the Dart code, and analyze it (needs micromamba or Dart 3.12)
	@$(call in_dart,$(DART) format --output=none --set-exit-if-changed --page-width=100 . ../../tests/clients/dart && \
	    $(DART) analyze --fatal-infos)
smoke-dart: build dart-sdk ## run the Dart client's tests of live queries
	@$(call dart_tests,test/live_test.dart)
