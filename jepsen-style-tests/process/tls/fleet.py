"""Many machines are refused. Last, because the log then names no others."""
import unittest

from under_test import answers, connect, log, require


class Fleet(unittest.TestCase):
    def test_the_log_stays_short(self):
        require("everything")
        for machine in [*range(1, 201)] * 2:
            with connect("redis", source=f"127.0.1.{machine}") as connection:
                self.assertFalse(answers(connection, "redis"))
        self.assertLessEqual(log().count("from 127.0.1."), 100)
        self.assertEqual(log().count("too many to name"), 1)
