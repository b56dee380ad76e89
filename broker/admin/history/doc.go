// Package history keeps the values of some metrics of this node for 12 hours, so that charts are not empty
// when the dashboard opens.
//
// It needs about 100 kB, and 7 kB for each series of a custom metric: values are 10 seconds apart at first, 30 seconds
// after some minutes, and 6 minutes after an hour. They are lost when the process ends. Monitoring systems that need a longer history read the
// exporters. Read first: history.go.
package history
