"""Tests what only the library for Python has. It gets the variables of the examples."""

import asyncio
import gc
import os
import pickle
import signal
import subprocess
import sys
import threading
import time
import traceback
import unittest
import uuid
from pathlib import Path

from caxton_client import AsyncClient, Client, DeadlineExceededError, NotFoundError

OPTIONS = {
    "endpoint": os.environ["CAXTON_ENDPOINT"],
    "token": os.environ["CAXTON_TOKEN"],
    "ca": Path(os.environ["CAXTON_CA_FILE"]).read_bytes(),
}


def new_actor():
    return f"default/counter/{uuid.uuid4()}"


class Threads(unittest.TestCase):
    def setUp(self):
        self.caxton = self.enterContext(Client(**OPTIONS))

    def test_an_error_has_a_class_and_can_be_pickled(self):
        with self.assertRaises(NotFoundError) as caught:
            self.caxton.agents.get_agent(namespace="default", name="absent")
        copy = pickle.loads(pickle.dumps(caught.exception))
        self.assertIsInstance(copy, NotFoundError)
        self.assertRegex(str(copy), r"(?s)^AGENT_NOT_FOUND: .*caxton agent list")

    def test_ctrl_c_stops_a_server_also_if_another_thread_gets_the_signal(self):
        server = self.caxton.serve(f"default/q{uuid.uuid4().hex}", lambda task: "")
        server.ready()
        main = threading.get_ident()

        def interrupt():
            while sys._current_frames()[main].f_code.co_name != "wait" or not any(
                frame.name == "result" for frame in traceback.extract_stack(sys._current_frames()[main])
            ):
                time.sleep(0.01)
            signal.pthread_kill(threading.get_ident(), signal.SIGINT)

        threading.Thread(target=interrupt, daemon=True).start()
        self.assertIsNone(server.wait())

    def test_arguments_that_cannot_be_sent_are_refused(self):
        to = new_actor()
        for content, options in [
            (object(), {}),
            (float("nan"), {}),
            ("\ud800", {}),
            ("", {"timeout": -1}),
            ("", {"timeout": float("nan")}),
            ("", {"conversationId": "misspelt"}),
        ]:
            with self.subTest(content=content, **options), self.assertRaises((TypeError, ValueError)):
                self.caxton.send(to, content, **options)
        self.assertEqual(self.caxton.ask(to, "").text, "1")
        with self.assertRaisesRegex(ValueError, "not its name"):
            Client("https://localhost:1", ca="ca.pem")

    def test_a_content_that_would_be_lost_is_refused_with_a_code(self):
        to = new_actor()
        for content in [[{1: "a", "1": "b"}], {None: 1, "null": 2}, {1}, {"a": b"b"}, [float("inf")], "\ud83d"]:
            with self.subTest(content=content):
                with self.assertRaises((TypeError, ValueError)) as caught:
                    self.caxton.send(to, content)
                self.assertEqual(caught.exception.code, "INVALID_CONTENT")
        self.assertEqual(self.caxton.ask(to, {1: {"1": 2}}).text, "1")

    def test_a_slow_reader_loses_no_part(self):
        gate = new_actor()
        self.caxton.send(gate, "open")
        texts = []
        with self.caxton.ask_streaming(new_actor(), gate, performative="stream") as parts:
            for part in parts:
                if not texts:
                    # Longer than the library waits for last parts.
                    time.sleep(2.5)
                texts.append(part.text)
        self.assertEqual((texts, parts.reply.text), (["é0", "é1"], "2"))

    def test_a_program_ends_although_it_has_not_closed_its_client(self):
        program = f"""
import atexit, threading
atexit.register(lambda: print([each.name for each in threading.enumerate() if each.name == "caxton-client"]))
from caxton_client import Client
caxton = Client(**{OPTIONS!r})
events = caxton.subscribe({new_actor()!r})
caxton.ask_streaming({new_actor()!r}, "", performative="sleep")
senders = [threading.Thread(target=caxton.send, args=[{new_actor()!r}, ""]) for _ in range(8)]
[each.start() for each in senders]
[each.join() for each in senders]
"""
        ended = subprocess.run([sys.executable], input=program, text=True, capture_output=True, timeout=60)
        self.assertEqual((ended.returncode, ended.stdout), (0, "[]\n"))

    def test_a_method_streams(self):
        to = new_actor()
        with self.caxton.messages.subscribe_messages(address=to) as answers:
            self.caxton.send(to, "hello")
            self.assertEqual(next(answers).message.content, b"hello")
        self.assertEqual(list(answers), [])

    def test_a_method_takes_a_timeout(self):
        with Client(**{**OPTIONS, "endpoint": OPTIONS["endpoint"].split(",")[0]}) as caxton:
            ask = caxton.messages.ask.with_timeout(0.2)
            with self.assertRaises(DeadlineExceededError):
                ask(message={"receiver": new_actor(), "performative": "sleep"})

    def test_the_certificate_is_checked_for_another_name(self):
        with Client(**OPTIONS, tls_name="localhost") as caxton:
            caxton.node.get_version()
        with Client(**OPTIONS, tls_name="example.org") as caxton, self.assertRaisesRegex(Exception, "another name"):
            caxton.node.get_version()


class Tasks(unittest.IsolatedAsyncioTestCase):
    async def asyncSetUp(self):
        self.caxton = await self.enterAsyncContext(AsyncClient(**OPTIONS))

    async def test_a_cancelled_read_loses_nothing(self):
        to = new_actor()
        async with await self.caxton.subscribe(to) as events:
            for text in ["one", "two"]:
                with self.assertRaises(TimeoutError):
                    await asyncio.wait_for(anext(events), 0.05)
                await self.caxton.send(to, text)
                self.assertEqual((await anext(events)).text, text)

    async def test_reads_that_are_all_cancelled_at_once_get_the_events(self):
        async def poll(stream):
            while True:
                read = asyncio.ensure_future(anext(stream))
                # Too few steps of the loop to open a stream again.
                for _ in range(4):
                    await asyncio.sleep(0)
                read.cancel()
                await asyncio.wait([read])
                if not read.cancelled():
                    return read.result()

        to = new_actor()
        async with asyncio.timeout(30), await self.caxton.subscribe(to) as events:
            for text in ["one", "two"]:
                event, _ = await asyncio.gather(poll(events), self.caxton.send(to, text))
                self.assertEqual((event.text, event.resume_token), (text, events.resume_token))

    async def test_two_tasks_that_read_one_stream_get_different_events(self):
        to = new_actor()
        async with asyncio.timeout(30), await self.caxton.subscribe(to) as events:
            reads = asyncio.gather(anext(events), anext(events))
            for text in ["one", "two"]:
                await self.caxton.send(to, text)
            self.assertEqual(sorted(event.text for event in await reads), ["one", "two"])

    async def test_a_cancelled_loop_without_with_leaves_no_read_behind(self):
        async def follow(events):
            started.set()
            async for _ in events:
                pass

        started, before = asyncio.Event(), asyncio.all_tasks()
        task = asyncio.create_task(follow(await self.caxton.subscribe(new_actor())))
        await started.wait()
        task.cancel()
        await asyncio.wait([task])
        del task
        async with asyncio.timeout(30):
            while any("Events.read" in repr(task) for task in asyncio.all_tasks() - before):
                gc.collect()
                await asyncio.sleep(0.01)

    async def test_a_task_that_is_cancelled_while_its_client_closes_stays_cancelled(self):
        to = new_actor()
        async with await self.caxton.subscribe(to) as events:
            task = asyncio.create_task(self.caxton.ask(to, "", performative="sleep"))
            await anext(events)
        task.cancel()
        await self.caxton.close()
        with self.assertRaises(asyncio.CancelledError):
            await task

    async def test_overlapping_asks_keep_their_order_and_one_can_be_cancelled(self):
        to, sleeper = new_actor(), new_actor()
        async with await self.caxton.subscribe(sleeper) as events:
            sleeping = [asyncio.create_task(self.caxton.ask(sleeper, "", performative="sleep")) for _ in range(2)]
            for _ in sleeping:
                await anext(events)
        asked = asyncio.gather(*[self.caxton.ask(to, "") for _ in range(100)])
        sleeping[1].cancel()
        self.assertEqual([reply.json() for reply in await asked], list(range(1, 101)))
        sleeping[0].cancel()
        await asyncio.wait(sleeping)
        self.assertTrue(all(task.cancelled() for task in sleeping))

    async def test_a_streamed_reply_can_be_left(self):
        gate = new_actor()
        async with await self.caxton.ask_streaming(new_actor(), gate, performative="stream") as parts:
            self.assertEqual((await anext(parts)).text, "é0")
        self.assertEqual([part async for part in parts], [])
        await self.caxton.send(gate, "open")
        self.assertRaises(RuntimeError, lambda: parts.reply)


unittest.main()
