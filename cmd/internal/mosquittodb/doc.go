// Package mosquittodb reads the persistence file of Mosquitto, mosquitto.db, and writes its content to a store.
//
// # Format
//
// Versions 5 and 6 of the format are supported, which Mosquitto writes since 1.6. A file is a signature of 15 bytes, 4
// unused bytes, the version (4 bytes), and records. Each record is its type (4), the length of its body (4), and the body:
//
//	1 header        last message number 8, written at shutdown 1, size of a message number 1, padding
//	2 message       number 8, expiry time 8, payload length 4, packet identifier 2, lengths of the publisher's client
//	                identifier 2, its user name 2 and the topic 2, port 2, QoS 1, RETAIN 1;
//	                client identifier, user name, topic, payload, [properties]
//	6 session       expiry time 8, expiry interval 4, last packet identifier 2, length of the client identifier 2,
//	                and since version 6: port 2, length of the user name 2, padding; client identifier, user name
//	3 queue entry   message number 8, packet identifier 2, length of the client identifier 2, QoS 1, state 1,
//	                RETAIN<<4 | DUP 1, direction 1; client identifier, [properties]
//	5 subscription  subscription identifier 4, lengths of the client identifier 2 and the filter 2, QoS 1, options 1,
//	                padding 2; client identifier, filter
//	4 retained      message number 8
//
// Records come in this order, except that each session is followed by its queue entries. Fields of 8 bytes have the byte
// order of the machine, the others are big endian. Times are Unix times in seconds, 0 for none. Properties are encoded as in
// MQTT 5.0 §2.2.2. The length of the padding depends on the machine.
//
// The format has neither a checksum nor an end mark. Parse checks all lengths, values and references, but it cannot
// notice a changed payload, and it notices a file that ends between two records only by what is missing.
//
// Read first: parse.go, then import.go.
package mosquittodb
