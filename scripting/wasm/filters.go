package wasm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
)

// exportFilters is optional: () -> i32, the address of a list of addresses that ends with 0. Each is that of a topic
// filter that ends with a zero byte.
const exportFilters = "lunemq_topic_filters"

// TopicFilters returns the topic filters that the module declares, at most limit+1 of them. declared is false if it
// has no such function.
func (in *Instance) TopicFilters(limit int) (filters []string, declared bool, err error) {
	f := in.raw.ExportedFunction(exportFilters)
	if f == nil {
		return nil, false, nil
	}
	if err := in.call(f, exportFilters); err != nil {
		return nil, true, err
	}
	for at := uint32(in.stack[0]); len(filters) <= limit; at += 4 {
		filter, more, err := in.filterAt(at)
		if err != nil {
			return nil, true, fmt.Errorf("%s returned an invalid list: %w", exportFilters, err)
		}
		if !more {
			break
		}
		filters = append(filters, filter)
	}
	return filters, true, nil
}

// filterAt returns the text whose address is at an address. more is false if that is 0.
func (in *Instance) filterAt(at uint32) (filter string, more bool, err error) {
	cell, err := part(in.memory.bytes, at, 4)
	if err != nil || binary.LittleEndian.Uint32(cell) == 0 {
		return "", false, err
	}
	text := in.memory.bytes[min(int(binary.LittleEndian.Uint32(cell)), len(in.memory.bytes)):]
	n := bytes.IndexByte(text[:min(len(text), 1<<16)], 0)
	if n < 0 {
		return "", false, errors.New("want texts inside the memory that end with a zero byte")
	}
	return string(text[:n]), true, nil
}
