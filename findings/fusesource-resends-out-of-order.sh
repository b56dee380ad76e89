#!/usr/bin/env bash
# FuseSource mqtt-client 1.16 resends unacknowledged messages in another order after a reconnect.
#
# Expected: the original order (MQTT 3.1.1 section 4.6).
# Seen: of the messages 14 to 19, it resends 14 and 15 last. A broker cannot repair that. docs/reference/clients.md says so.
set -euo pipefail
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
cd "$work"
apt-get download -qq libmqtt-client-java=1.16-1 libhawtbuf-java=1.11-2 libhawtdispatch-java=1.22-3 2>/dev/null
for deb in *.deb; do dpkg -x "$deb" .; done

cat >Client.java <<'END'
import org.fusesource.mqtt.client.*;

public class Client {
    public static void main(String[] args) throws Exception {
        MQTT options = new MQTT();
        options.setHost("127.0.0.1", Integer.parseInt(args[0]));
        options.setVersion("3.1.1");
        options.setClientId("c");
        options.setCleanSession(false);
        FutureConnection c = options.futureConnection();
        c.connect().await();
        for (byte i = 1; i <= 19; i++) {
            Future<Void> acknowledged = c.publish("t", new byte[] {i}, QoS.AT_LEAST_ONCE, false);
            if (i <= 13) acknowledged.await();
        }
        Thread.sleep(60000);
    }
}
END
timeout 60 python3 -u - >output <<'END'
import atexit, socket, subprocess, time

broker = socket.create_server(("127.0.0.1", 0))
atexit.register(subprocess.Popen(["java", "-cp", "usr/share/java/*", "Client.java", str(broker.getsockname()[1])]).kill)

def accept(present, code=0):
    c = broker.accept()[0]
    c.recv(99)
    c.sendall(bytes([0x20, 2, present, code]))
    time.sleep(1)
    return c

c = accept(0)
for _ in range(13):
    c.sendall(b"\x40\2" + c.recv(8, socket.MSG_WAITALL)[5:7])
print("sent", *c.recv(48, socket.MSG_WAITALL)[7::8])
c.close()
print("resent", *accept(1).recv(48, socket.MSG_WAITALL)[7::8])
END
diff -u - output <<'END'
sent 14 15 16 17 18 19
resent 16 17 18 19 14 15
END
cat output
