package users

import (
	"testing"

	"github.com/lunemq/lunemq/broker/brokertest"
)

func TestLists_SearchAndPages(t *testing.T) {
	r := start(t, brokertest.Options{}, "role add role=name", "role add role=pumps", "role allow role=pumps topic=Plant/#",
		"group add group=a", "group add group=b", "user add username=Ann roles=pumps groups=a,b", "user add username=anna groups=a",
		`user add username=bob groups=a description="groups":[{"name":"b"}]`, "user add username=zoe mountpoint=acme")
	r.says("user show --search=ANN", "Ann true", "anna true", "!bob")
	r.says("user show --search=ann --limit=1", "Ann true", "!anna", `--after="Ann"`)
	r.says("user show --after=Ann", "!Ann", "anna", "bob", "!zoe")
	r.says("user show group=b", "Ann", "!anna", "!bob")
	r.says("user show role=name", "!Ann")
	r.says("group show", "a 3 false", "b 1 false")
	r.says("group show --search=B", "!a 3", "b 1")
	r.says("role show --search=plant", "pumps", "!name")
}

func TestSet_ReplacesRolesAndGroups(t *testing.T) {
	r := start(t, brokertest.Options{}, "role add role=a", "role add role=b", "group add group=g roles=a",
		"user add username=ann roles=a groups=g description=kept", "user set username=ann roles=b groups=", "group set group=g roles=b --anonymous")
	r.says("user set username=ann roles=a,c", `role "c" does not exist`)
	r.says("user show", "ann true none b kept")
	r.says("group show", "g b 0 true")
	r.do("group set group=g --anonymous=false")
	r.says("group show", "g b 0 false")
	r.says("group set group=g", "needs roles=")
}

// TestRule_ReplacedInOneStep: a subscription that both the old and the new rule permit stays.
func TestRule_ReplacedInOneStep(t *testing.T) {
	r := start(t, brokertest.Options{}, "role add role=r", "role allow role=r topic=a/#", "user add username=ann password=pw-ann roles=r")
	c := r.connect("ann")
	r.may(c, "sub a/b/c", "sub a/x")
	r.says("role allow role=r topic=a/b/# old-topic=missing", "old-topic=: the role has no such rule")
	r.do("role allow role=r topic=a/b/# access=read old-topic=a/#")
	r.awaitSubscriptions("ann-1", "a/b/c")
	r.says("role show", "allow read a/b/#", "!a/#")
	r.do("role remove role=r topic=a/b/# access=publishClientReceive")
	r.says("role show", "subscribePattern", "!publishClientReceive")
}

// BenchmarkLists measures what the dashboard asks for, with a million users.
func BenchmarkLists(b *testing.B) {
	r := startDevices(b)
	r.do("role add role=unused", "group add group=g")
	addDevices(r, 0, 1_000_000)
	for _, x := range [][2]string{
		{"last page", "user show --after=" + deviceName(999_900)}, {"search", "user show --search=nobody"},
		{"role", "user show role=unused"}, {"groups", "group show"},
	} {
		b.Run(x[0], func(b *testing.B) {
			before := cpuTime()
			for b.Loop() {
				r.Admin(x[1])
			}
			b.ReportMetric((cpuTime()-before).Seconds()*1000/float64(b.N), "cpu-ms/op")
		})
	}
}
