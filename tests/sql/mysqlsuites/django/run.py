"""Runs apps of Django's own test suite, or the labels in the arguments."""

import os
import sys
from pathlib import Path

APPS = """
    aggregation aggregation_regress annotations backends basic bulk_create constraints dates
    datetimes db_functions delete delete_regress expressions expressions_case expressions_window
    get_or_create indexes inspectdb introspection lookup many_to_many many_to_one migrations
    model_fields one_to_one ordering prefetch_related queries raw_query schema select_for_update
    select_related timezones transaction_hooks transactions update
"""

os.environ["PYTHONPATH"] = str(Path(__file__).resolve().parent)
os.environ["PYTHONPYCACHEPREFIX"] = f"{sys.prefix}/pycache"
os.chdir(f"{sys.prefix}/src/tests")
options = ["--settings=suite_settings", "--noinput", "--parallel=1"]
os.execv(sys.executable, [sys.executable, "runtests.py", *options, *(sys.argv[1:] or APPS.split())])
