"""The shared stream and batches, against fake nodes. Run it in client/python with `PYTHONPATH=src python3 test/transport_test.py`."""

import asyncio
import inspect
import unittest
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any
from unittest.mock import patch

import dunlin
from dunlin import Code
from fake_node import FakeNode, FakeStream, failure

PATIENCE = 60


async def eventually(condition: Callable[[], object]) -> None:
    async with asyncio.timeout(PATIENCE):
        while not condition():
            await asyncio.sleep(0.005)


class TwoNodes(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self) -> None:
        asyncio.get_running_loop().set_debug(False)
        self.enterContext(patch("dunlin._retry._FIRST_ATTEMPT_TIME", 2 * PATIENCE))  # no failover because the machine is slow
        self.node, self.spare = FakeNode(), FakeNode()
        self.addCleanup(self.node.close)
        self.addCleanup(self.spare.close)
        self.client = await self.enterAsyncContext(dunlin.AsyncClient([self.node.address, self.spare.address], timeout=300))
        self.keys = self.client.bucket()


class Stream(TwoNodes):
    async def open(self) -> FakeStream:
        async with asyncio.timeout(PATIENCE):
            while (await self.keys.put("opening", "v")).coordinator != "stream":
                pass
        self.node.calls.clear()
        self.node.streams[-1].operations.clear()
        return self.node.streams[-1]

    async def hold(self, stream: FakeStream, count: int) -> list[asyncio.Task[dunlin.Written]]:
        """Starts puts that the stream does not answer, and waits until those that fit into the window have arrived."""
        tasks = [asyncio.create_task(self.keys.put(f"held:{number}", "v")) for number in range(count)]
        await eventually(lambda: len(stream.operations) >= min(count, self.node.window))
        return tasks

    def first_attempts_at_spare(self) -> dict[bytes, bool]:
        return {call.request.key: call.request.first_attempt for call in self.spare.calls}

    async def test_operations_overtake_a_slow_one_and_get_their_own_results(self) -> None:
        stream = await self.open()
        [slow] = await self.hold(stream, 1)
        names = [b"%d" % number for number in range(1000)]
        self.assertEqual([read.value for read in await asyncio.gather(*map(self.keys.get, names))], names)
        tags = [operation.tag for operation in stream.operations]
        self.assertEqual((tags, self.node.calls), (sorted(set(tags)), []))
        stream.send(results=[{"tag": tags[0]} | failure(Code.ABORTED)])
        with self.assertRaises(dunlin.ConditionFailed):
            await slow
        self.assertIs(await self.open(), stream)

    async def test_threads_share_a_stream_and_a_lone_thread_opens_none(self) -> None:
        with dunlin.Client(self.node.address, timeout=PATIENCE) as client, ThreadPoolExecutor(32) as threads:
            names = [b"%d" % number for number in range(100)]
            self.assertEqual([client.bucket().get(name).value for name in names], names)
            self.assertFalse(self.node.streams)

            def is_shared() -> bool:
                self.assertEqual([read.value for read in threads.map(client.bucket().get, names)], names)
                return any(stream.operations for stream in self.node.streams)

            await eventually(is_shared)

    async def test_the_window_and_the_length_of_messages_are_kept(self) -> None:
        self.node.window = 200
        stream = await self.open()
        tasks = await self.hold(stream, 400)
        tasks[0].cancel()
        tasks[399].cancel()
        await eventually(lambda: stream.cancelled)
        self.assertEqual(len(stream.operations), 200)
        stream.answer(*stream.operations)
        await self.keys.get("last")
        self.assertNotIn(b"held:399", [operation.put.key for operation in stream.operations])
        self.assertEqual((stream.cancelled, stream.longest_message), ([stream.operations[0].tag], 128))
        stream.answer(*stream.operations[200:-1])
        await asyncio.gather(*tasks[1:399])

    async def test_a_write_that_times_out_is_cancelled_and_its_neighbour_goes_on(self) -> None:
        self.enterContext(patch("dunlin._shared_stream.SILENCE", PATIENCE))
        stream = await self.open()
        [neighbour] = await self.hold(stream, 1)
        with patch("dunlin._retry._FIRST_ATTEMPT_TIME", 2):
            await self.keys.put("held:hasty", "v")
        await eventually(lambda: stream.cancelled == [stream.operations[1].tag])
        self.assertIn(stream.operations[1].timeout_ms, range(1, 2001))
        self.assertEqual(self.first_attempts_at_spare(), {b"held:hasty": False})
        stream.answer(stream.operations[0])
        self.assertEqual((await neighbour).coordinator, "stream")
        await eventually(lambda: stream.has_ended)

    async def test_a_silent_stream_is_reset(self) -> None:
        stream = await self.open()
        [patient] = await self.hold(stream, 1)
        with patch("dunlin._retry._FIRST_ATTEMPT_TIME", 2):
            await self.keys.get("held:hasty")
        await eventually(lambda: stream.has_ended)
        self.assertEqual((await patient).coordinator, "unary")

    async def test_a_silent_stream_is_reset_after_all_callers_have_left(self) -> None:
        stream = await self.open()
        with patch("dunlin._retry._FIRST_ATTEMPT_TIME", 2):
            [put] = await self.hold(stream, 1)
        put.cancel()
        await eventually(lambda: stream.has_ended)

    async def test_a_timeout_keeps_a_connection_that_answers_others(self) -> None:
        self.enterContext(patch("dunlin._shared_stream.SILENCE", PATIENCE))
        self.keys = (await self.enterAsyncContext(dunlin.AsyncClient(self.node.address, timeout=300))).bucket()
        stream = await self.open()
        with patch("dunlin._retry._FIRST_ATTEMPT_TIME", 2):
            [put] = await self.hold(stream, 1)
        await self.keys.get("k")
        await put
        self.assertIs(await self.open(), stream)

    async def test_after_a_break_only_sent_writes_may_have_been_applied(self) -> None:
        self.node.window = 2
        stream = await self.open()
        tasks = await self.hold(stream, 3)
        stream.end()
        await asyncio.gather(*tasks)
        self.assertEqual(self.first_attempts_at_spare(), {b"held:0": False, b"held:1": False, b"held:2": True})
        self.assertLess({each.put.request_id for each in stream.operations}, {call.request.request_id for call in self.spare.calls})

    async def test_a_draining_node_finishes_what_it_has_accepted(self) -> None:
        self.node.window = 2
        stream = await self.open()
        accepted, *others = await self.hold(stream, 3)
        stream.send(drain={"last_tag": stream.operations[0].tag})
        await asyncio.gather(*others)
        self.assertEqual(self.first_attempts_at_spare(), {b"held:1": True, b"held:2": True})
        stream.answer(stream.operations[0])
        self.assertEqual((await accepted).coordinator, "stream")

    async def test_a_request_id_that_may_be_forgotten_is_not_retried(self) -> None:
        stream = await self.open()
        [put] = await self.hold(stream, 1)
        stream.send(results=[{"tag": stream.operations[0].tag} | failure(Code.FAILED_PRECONDITION, "UNKNOWN")])
        with self.assertRaisesRegex(dunlin.OutcomeUnknown, "FAILED_PRECONDITION"):
            await put
        self.assertEqual((len(stream.operations), self.node.calls, self.spare.calls, self.spare.streams), (1, [], [], []))

    async def test_large_requests_and_answers_use_a_second_connection(self) -> None:
        stream = await self.open()
        await self.keys.put("large", bytes(64 << 10))
        get = asyncio.create_task(self.keys.get("held"))
        await eventually(lambda: stream.operations)
        stream.send(results=[{"tag": stream.operations[0].tag} | failure(Code.RESOURCE_EXHAUSTED, left_out=True)])
        self.assertEqual((await get).value, b"held")
        self.assertEqual([call.peer != stream.peer for call in self.node.calls], [True, True])

    async def test_a_stream_is_renewed_by_size_and_stays_open_for_its_results(self) -> None:
        first = await self.open()
        [slow] = await self.hold(first, 1)
        self.node.window = 0
        self.enterContext(patch("dunlin._multiplexer._REOPEN_AFTER", PATIENCE))
        await asyncio.gather(*(self.keys.put("k", bytes(60_000)) for _ in range(20)))
        self.assertIn(first.size, range(512 << 10, 960 << 10))
        await eventually(lambda: len(self.node.streams) == 2)
        self.node.streams[1].send(greeting={"window": 128})
        await self.use_second_stream()
        slow.cancel()
        await eventually(lambda: first.cancelled)
        first.answer(first.operations[0])
        await eventually(lambda: first.has_ended)

    async def use_second_stream(self) -> None:
        async with asyncio.timeout(PATIENCE):
            while not any(stream.operations for stream in self.node.streams[1:]):
                await self.keys.get("k")

    async def test_a_stream_is_renewed_by_age(self) -> None:
        first = await self.open()
        with patch("dunlin._shared_stream._RENEW_AGE", 0):
            await self.use_second_stream()
        await eventually(lambda: first.has_ended)

    async def test_an_idle_stream_ends_and_is_replaced(self) -> None:
        with patch("dunlin._shared_stream._MAX_IDLE", 0.5):
            first = await self.open()
            await eventually(lambda: first.has_ended)
        self.assertIsNot(await self.open(), first)

    async def test_without_a_greeting_calls_are_unary(self) -> None:
        self.enterContext(patch("dunlin._multiplexer._REOPEN_AFTER", PATIENCE))
        self.node.is_old, self.spare.window = True, 0
        for node in (self.node, self.spare):
            async with dunlin.AsyncClient(node.address, timeout=PATIENCE) as client:
                for _ in range(20):
                    await client.bucket().put("k", "v")
                await eventually(lambda: node.streams)
            self.assertEqual([call.request.first_attempt for call in node.calls], [True] * 20)
            self.assertEqual([stream.size for stream in node.streams], [0])

    async def test_unary_only_opens_no_stream(self) -> None:
        async with dunlin.AsyncClient(self.node.address, timeout=PATIENCE, unary_only=True) as client:
            await asyncio.gather(*(client.bucket().get("k") for _ in range(50)))
        with dunlin.Client(self.node.address, timeout=PATIENCE, unary_only=True) as blocking, ThreadPoolExecutor(32) as threads:
            list(threads.map(blocking.bucket().get, ["k"] * 200))
        self.assertFalse(self.node.streams)

    async def test_excess_tasks_wait_in_the_client_and_closing_fails_all(self) -> None:
        stream = await self.open()
        sent = await self.hold(stream, 512)
        waiting = asyncio.create_task(self.keys.put("waiting", "v"))
        with self.assertRaisesRegex(dunlin.NotApplied, "behind others"):
            await self.keys.using(timeout=0.1).put("hasty", "v")
        await self.keys._urgent().put("the renewal of a lock", "v")
        await self.client.close()
        errors: list[Any] = await asyncio.gather(waiting, *sent, return_exceptions=True)
        self.assertEqual(list(map(type, errors)), [dunlin.NotApplied] + [dunlin.OutcomeUnknown] * 512)
        self.assertEqual({error.code for error in errors}, {Code.CANCELLED})


class Many(TwoNodes):
    async def test_each_put_has_its_own_outcome_and_retries(self) -> None:
        failures = {
            b"busy": failure(Code.UNAVAILABLE),
            b"late": failure(Code.DEADLINE_EXCEEDED, "UNKNOWN"),
            b"denied": failure(Code.PERMISSION_DENIED),
            b"forgotten": failure(Code.FAILED_PRECONDITION, "UNKNOWN"),
        }
        self.node.batch_result = lambda operation: failures.get(operation.put.key)
        self.spare.batch_result = lambda operation: failures[b"denied"] if operation.put.key == b"late" else None
        with self.assertRaisesRegex(dunlin.PartlyApplied, "3 of 5 keys") as caught:
            await self.keys.put_many({key: "v" for key in [b"good", *failures]})
        kinds = [type(result).__name__ for result in caught.exception.results]
        self.assertEqual(kinds, ["Written", "Written", "OutcomeUnknown", "NotApplied", "OutcomeUnknown"])
        retried = [(each.put.key, each.put.first_attempt, each.put.request_id) for each in self.spare.calls[0].request.operations]
        self.assertEqual(retried, [(b"busy", True, caught.exception.request_id), (b"late", False, caught.exception.request_id)])

    async def test_nothing_is_sent_after_a_batch_has_run_out_of_time(self) -> None:
        self.node.batch_result = lambda operation: failure(Code.RESOURCE_EXHAUSTED, retry_after_ms=3_600_000)
        with self.assertRaisesRegex(dunlin.NotApplied, "1000 of 1000 keys"):
            await self.keys.put_many((str(number), "v") for number in range(1000))
        self.assertEqual(len(self.node.calls), 1)


class BothClients(unittest.TestCase):
    def test_they_have_the_same_calls_and_arguments(self) -> None:
        def calls(kind: type) -> dict[str, list[inspect.Parameter]]:
            methods = inspect.getmembers(kind, inspect.isfunction)
            return {name: list(inspect.signature(method).parameters.values()) for name, method in methods if not name.startswith("_")}

        for name in ("Client", "Bucket", "Lock", "Watch"):
            self.assertEqual(calls(getattr(dunlin, name)), calls(getattr(dunlin, f"Async{name}")))
        self.assertEqual(inspect.signature(dunlin.Client), inspect.signature(dunlin.AsyncClient))


if __name__ == "__main__":
    unittest.main()
