"""A client with a session that lasts: roamer.py NAME PORT VERSION QOS TOPIC

It subscribes to load/+ with QOS and says what it gets. Lines that it reads are published to the
topic with QoS 2, one after another, and it says when each is acknowledged.
"""
import sys
import threading

import paho.mqtt.client as mqtt
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties


def say(*words):
    sys.stdout.write(" ".join(map(str, words)) + "\n")
    sys.stdout.flush()


class Client(mqtt.Client):
    """Repeats a PUBREL as a PUBREL, see findings/paho-python-republishes-after-pubrel.sh."""

    def reconnect(self):
        with self._out_message_mutex:
            for m in self._out_messages.values():
                if m.state == mqtt.mqtt_ms_resend_pubrel:
                    m.state = mqtt.mqtt_ms_wait_for_pubcomp
        return super().reconnect()


name, port, version, qos, topic = sys.argv[1:]
if version == "5":
    c = Client(name, protocol=mqtt.MQTTv5)
    expiry = Properties(PacketTypes.CONNECT)
    expiry.SessionExpiryInterval = 3600
    how = {"clean_start": False, "properties": expiry}
else:
    c, how = Client(name, clean_session=False), {}
subscribed, acked = threading.Event(), threading.Semaphore(0)


def connected(*_):
    if not subscribed.is_set():
        c.subscribe("load/+", int(qos))


def granted(*_):
    subscribed.set()
    say("subscribed")


c.on_connect, c.on_subscribe = connected, granted
c.on_message = lambda _client, _data, m: say("got", m.qos, m.payload.decode())
c.on_publish = lambda *_: acked.release()
c.reconnect_delay_set(0.05, 0.2)
c.connect("127.0.0.1", int(port), **how)
c.loop_start()
for line in sys.stdin:
    c.publish(topic, line.strip(), 2)
    acked.acquire()
    say("acked", line.strip())
