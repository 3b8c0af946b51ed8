"""Runs SQLAlchemy's dialect suite, or the test classes and tests that the arguments name."""

import os
import sys
from urllib.parse import quote

import pymysql
import pytest

HOST, PORT = os.environ["DB_HOST"], int(os.environ["DB_PORT"])
USER, PASSWORD = os.environ["DB_USER"], os.environ["DB_PASSWORD"]


class Results:
    """A pytest plugin that writes a line for each test, and for a failed set-up or teardown."""

    def pytest_runtest_logreport(self, report: pytest.TestReport) -> None:
        if report.passed and report.when != "call":
            return
        outcome = {"passed": "pass", "failed": "fail", "skipped": "skip"}[report.outcome]
        # The class's name ends in the server's version, as in JSONTest_mysql+pymysql_8_4_0.
        _, test_class, test = report.nodeid.split("::", 2)
        name = f"{test_class.partition('_mysql+')[0]}.{test}"
        errors = [line[1:] for line in report.longreprtext.splitlines() if line.startswith("E ")]
        message = " ".join(" ".join(errors).split())[:300]
        with open(os.environ["RESULTS"], "a", encoding="utf-8") as results:
            print(outcome, name, message, sep="\t", file=results)


def main() -> int:
    with pymysql.connect(host=HOST, port=PORT, user=USER, password=PASSWORD) as connection:
        for database in "test", "test_schema":
            connection.cursor().execute(f"CREATE DATABASE {database}")
    url = f"mysql+pymysql://{USER}:{quote(PASSWORD)}@{HOST}:{PORT}/test?charset=utf8mb4"
    options = ["--dburi", url, "--maxfail=0", "--tb=short", "-p", "no:cacheprovider"]
    os.chdir(f"{sys.prefix}/src")
    status = pytest.main(
        ["test/dialect/test_suite.py", "-k", " or ".join(sys.argv[1:]), *options], [Results()]
    )
    return 0 if status == pytest.ExitCode.TESTS_FAILED else status


if __name__ == "__main__":
    sys.exit(main())
