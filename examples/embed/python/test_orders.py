"""Run with `python -m unittest`, after `pip install rocketmq-python-client`. The command `apogee` must be on the PATH."""

import base64
import json
import shutil
import unittest
from subprocess import PIPE, Popen

from rocketmq import ClientConfiguration, Credentials, Message, Producer

TWO_HOURS_MS = 2 * 3_600_000


class OrdersTest(unittest.TestCase):
    def setUp(self):
        self.server = Popen([shutil.which("apogee"), "embed"], stdin=PIPE, stdout=PIPE, encoding="utf-8")
        self.addCleanup(self.server.communicate)  # Closes its input and waits.
        self.cluster = self.call("start", version=1, time="virtual")

    def call(self, op, **fields):
        print(json.dumps({"op": op, **fields}), file=self.server.stdin, flush=True)
        response = json.loads(self.server.stdout.readline())
        self.assertTrue(response["ok"], response.get("error"))
        return response

    def bodies(self, topic):
        return [base64.b64decode(one["bodyBase64"]) for one in self.call("messages", topic=topic)["messages"]]

    def test_a_reminder_arrives_after_two_hours(self):
        producer = Producer(ClientConfiguration(self.cluster["grpc"], Credentials()), ("reminders",))
        producer.startup()
        self.addCleanup(producer.shutdown)
        message = Message()
        message.topic, message.body = "reminders", b"order 17"
        message.delivery_timestamp = (self.call("status")["nowMs"] + TWO_HOURS_MS) // 1000
        producer.send(message)

        self.assertEqual(self.bodies("reminders"), [])
        self.call("advance", ms=TWO_HOURS_MS + 1000)
        self.assertEqual(self.bodies("reminders"), [b"order 17"])
