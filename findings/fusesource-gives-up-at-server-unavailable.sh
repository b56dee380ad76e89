#!/usr/bin/env bash
# FuseSource mqtt-client 1.16 stops reconnecting after one CONNACK with Server unavailable.
#
# Expected: another attempt, since reconnectAttemptsMax is unlimited by default and this refusal is temporary.
# Seen: it reconnects after a closed socket, but the refusal raises an error and ends all attempts. A cluster may answer so while a
# session's node is unreachable. docs/reference/clients.md says so.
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
        try {
            c.receive().await();
        } catch (MQTTException e) {
            System.out.println(e.getMessage());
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

accept(0).close()
accept(0, 3).close()
broker.settimeout(35)  # reconnectDelayMax is 30 s
try:
    accept(1)
except TimeoutError:
    print("no further attempt")
END
diff -u - output <<'END'
Could not connect: CONNECTION_REFUSED_SERVER_UNAVAILABLE
no further attempt
END
cat output
