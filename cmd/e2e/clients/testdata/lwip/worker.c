// Usage: worker PORT FILTER [PASSWORD]. It subscribes with lwIP's MQTT client, and prints topic and size of each message.
// A relay on lwIP's loopback interface connects it with the broker, so it needs no network device.
#include <arpa/inet.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define LWIP_DONT_PROVIDE_BYTEORDER_FUNCTIONS
#include "lwip/apps/mqtt.h"
#include "lwip/init.h"
#include "lwip/tcp.h"
#include "lwip/timeouts.h"

static int broker;
static struct tcp_pcb *relay;
static u32_t now;

u32_t sys_now(void) { return now; }

static err_t forward(void *arg, struct tcp_pcb *pcb, struct pbuf *p, err_t err) {
	if (!p) exit(1);
	for (struct pbuf *q = p; q; q = q->next) send(broker, q->payload, q->len, 0);
	tcp_recved(pcb, p->tot_len);
	pbuf_free(p);
	return ERR_OK;
}

static err_t accepted(void *arg, struct tcp_pcb *pcb, err_t err) {
	tcp_recv(relay = pcb, forward);
	return ERR_OK;
}

static void message(void *arg, const char *topic, u32_t size) { printf("%s %u\n", topic, size); }
static void payload(void *arg, const u8_t *data, u16_t size, u8_t flags) {}

static void connected(mqtt_client_t *c, void *filter, mqtt_connection_status_t status) {
	printf("status %d\n", status);
	mqtt_set_inpub_callback(c, message, payload, NULL);
	mqtt_subscribe(c, filter, 1, NULL, NULL);
}

int main(int argc, char **argv) {
	setbuf(stdout, NULL);
	struct sockaddr_in to = {AF_INET, htons(atoi(argv[1])), {htonl(INADDR_LOOPBACK)}};
	if (connect(broker = socket(AF_INET, SOCK_STREAM, 0), (struct sockaddr *)&to, sizeof to)) return 1;

	lwip_init();
	ip_addr_t loopback = IPADDR4_INIT_BYTES(127, 0, 0, 1);
	struct tcp_pcb *listener = tcp_new();
	tcp_bind(listener, &loopback, MQTT_PORT);
	tcp_accept(tcp_listen(listener), accepted);
	struct mqtt_connect_client_info_t info = {.client_id = "lwip", .client_user = argv[3] ? "device" : NULL, .client_pass = argv[3]};
	if (mqtt_client_connect(mqtt_client_new(), &loopback, MQTT_PORT, connected, argv[2], &info) == ERR_MEM) return puts("ERR_MEM") < 0;

	for (char b[TCP_MSS];; usleep(1000), now++) {
		int n = relay && tcp_sndqueuelen(relay) == 0 ? recv(broker, b, sizeof b, MSG_DONTWAIT) : 0;
		if (n > 0 && (tcp_write(relay, b, n, TCP_WRITE_FLAG_COPY) || tcp_output(relay))) return 1;
		netif_poll_all();
		sys_check_timeouts();
	}
}
