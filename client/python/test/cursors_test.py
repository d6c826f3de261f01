"""Calls that take several requests, against fake nodes. Run it like transport_test.py."""

import unittest

import dunlin
from transport_test import TwoNodes


class Cursors(TwoNodes):
    async def test_set_size_adds_the_counts_of_all_answers(self) -> None:
        self.node.answers = [{"count": 2, "cursor": b"a"}, {"cursor": b"b"}, {"count": 3}]
        self.assertEqual(await self.keys.set_size("k"), 5)
        self.assertEqual([call.request.cursor for call in self.node.calls], [b"", b"a", b"b"])

    async def test_a_removal_follows_its_cursor_under_one_request_id(self) -> None:
        self.node.answers = [{"cursor": b"a"}, {"count": 1, "cursor": b"b", "last": {"acks": 2}}, {}]
        self.assertEqual((await self.keys.map_remove("k", "field")).acks, 2)
        self.assertEqual([call.request.cursor for call in self.node.calls], [b"", b"a", b"b"])
        self.assertEqual(len({call.request.request_id for call in self.node.calls}), 1)

    async def test_delete_bucket_waits_for_its_own_deletion(self) -> None:
        self.node.answers = [{"in_progress": True, "deletion": 7}] * 2 + [{"name_is_free": True}]
        self.assertTrue(await self.client.delete_bucket("b"))
        self.assertEqual([call.request.deletion for call in self.node.calls], [0, 7, 7])

    async def test_delete_bucket_begins_no_second_deletion(self) -> None:
        self.node.is_down = True
        self.spare.answers = [{"name_is_free": True}]
        with self.assertRaises(dunlin.OutcomeUnknown):
            await self.client.delete_bucket("b")
        self.assertEqual(self.spare.calls, [])

    async def test_a_reverse_scan_shows_no_ascending_page(self) -> None:
        with self.assertRaisesRegex(dunlin.NotApplied, "upgrade all nodes"):
            await anext(self.keys.scan(reverse=True))


if __name__ == "__main__":
    unittest.main()
