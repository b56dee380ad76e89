//go:build wasip1

package wasm

import "unsafe"

// TopicFilters returns the result of lunemq_topic_filters. The hooks of a module with that function are only called for
// messages that match one of the filters:
//
//	//go:wasmexport lunemq_topic_filters
//	func topicFilters() uint32 { return wasm.TopicFilters("plant/+/temp", "alerts/#") }
func TopicFilters(filters ...string) uint32 {
	list := make([]uint32, len(filters)+1)
	for i, filter := range filters {
		list[i] = uint32(address(unsafe.Pointer(unsafe.StringData(filter + "\x00"))))
	}
	return uint32(address(unsafe.Pointer(unsafe.SliceData(list))))
}
