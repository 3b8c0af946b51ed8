"""Writes each test's outcome to the file that RESULTS names."""

import os
from typing import Any
from unittest import TestCase, TextTestResult

from django.test.runner import DiscoverRunner


def record(outcome: str, test: TestCase, message: object = "") -> None:
    name = getattr(test, "test_case", test).id()  # a subtest counts for its test
    with open(os.environ["RESULTS"], "a", errors="backslashreplace") as results:
        print(outcome, name, " ".join(str(message).split())[:300], sep="\t", file=results)


class Result(TextTestResult):
    def addSuccess(self, test: TestCase) -> None:
        super().addSuccess(test)
        record("pass", test)

    def addSkip(self, test: TestCase, reason: str) -> None:
        super().addSkip(test, reason)
        record("skip", test, reason)

    def addError(self, test: TestCase, err: Any) -> None:
        super().addError(test, err)
        record("fail", test, repr(err[1]))

    def addFailure(self, test: TestCase, err: Any) -> None:
        super().addFailure(test, err)
        record("fail", test, repr(err[1]))

    def addSubTest(self, test: TestCase, subtest: TestCase, err: Any) -> None:
        super().addSubTest(test, subtest, err)
        if err is not None:
            record("fail", test, repr(err[1]))


class Runner(DiscoverRunner):
    def get_resultclass(self) -> type[Result]:
        return Result

    def suite_result(self, *args: object, **kwargs: object) -> int:
        return 0  # the comparison with MySQL judges the failures
