package greedy

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/pprof/profile"

	"github.com/kalamdb/kalamdb-go/internal/retry"
	"github.com/kalamdb/kalamdb-go/tests/system/harness"
)

// The default bounds of the server's caches. A heap profile shows which memory is the store's, and
// a metric which is the cold tier's, so that their large bounds can't hide a leak elsewhere.
const (
	storeBound = 160 << 20 // storage.pebble.cache_size, and the tables of recent writes
	coldBound  = 64 << 20  // storage.cold_cache_size and storage.cold_files_size
	rowsBound  = 8 << 20   // of rows read by key
	raftBound  = 32 << 20  // of a node's buffers for its log and its peers
	textsBound = 72 << 20  // of the caches that SQL texts can fill, as the manual gives it
)

// heap is the memory that a node still uses after a garbage collection.
type heap struct {
	store, other int64            // other leaves out the cold tier's cache, up to its bound
	sites        map[string]int64 // all but store, by the functions that allocated it
}

// heapCheck compares the nodes' heaps with those before the guest's first request.
type heapCheck struct {
	env            *harness.Env
	budget         int64 // limits.user.memory, which includes live queries
	baseline, last []heap
}

func newHeapCheck(ctx context.Context, env *harness.Env) (*heapCheck, error) {
	budget, err := manualNumber("LIMITS_USER_MEMORY")
	if err != nil {
		return nil, err
	}
	c := &heapCheck{env: env, budget: budget}
	for _, n := range env.Members() {
		h, err := c.measure(ctx, n)
		if err != nil {
			return nil, err
		}
		c.baseline = append(c.baseline, h)
	}
	c.last = slices.Clone(c.baseline)
	return c, nil
}

// String returns each node's growth and the memory of its store, in MiB.
func (c *heapCheck) String() string {
	var nodes []string
	for i, h := range c.last {
		nodes = append(nodes,
			fmt.Sprintf("%+d (store %d)", (h.other-c.baseline[i].other)>>20, h.store>>20))
	}
	return strings.Join(nodes, " ")
}

// check calls exceeded for each node whose heap does not return to its bounds. That heap becomes
// the node's baseline, so that later kinds are not blamed for it.
func (c *heapCheck) check(ctx context.Context, exceeded func(error)) error {
	return c.checkGrowth(ctx, c.budget+rowsBound+textsBound, exceeded)
}

// checkWithoutCaches is like check after CLEAR CACHE, and so finds much smaller leaks.
func (c *heapCheck) checkWithoutCaches(ctx context.Context, exceeded func(error)) error {
	for _, n := range c.env.Members() {
		if _, err := dba(c.env).RowsAt(ctx, n, "CLEAR CACHE"); err != nil {
			return err
		}
	}
	return c.checkGrowth(ctx, c.budget+rowsBound, exceeded)
}

func (c *heapCheck) checkGrowth(
	ctx context.Context, allowed int64, exceeded func(error),
) (err error) {
	// Pools are emptied by the second collection, and a follower or a job may still be at work.
	const attempts, pause = 30, 500 * time.Millisecond
	if c.env.IsCluster() {
		allowed += raftBound
	}
	for i, n := range c.env.Members() {
		for attempt := 1; ; attempt++ {
			if c.last[i], err = c.measure(ctx, n); err != nil {
				return err
			}
			h, base := c.last[i], c.baseline[i]
			if h.other-base.other <= allowed && h.store <= max(storeBound, base.store) {
				break
			}
			if attempt == attempts {
				exceeded(fmt.Errorf("the heap of node %d has grown by %d MiB, of %d allowed; its store "+
					"has %d MiB more, of %d allowed. The growth was allocated by:%s", n.ID,
					(h.other-base.other)>>20, allowed>>20, h.store>>20, storeBound>>20, h.growthSince(base)))
				c.baseline[i] = h
				break
			}
			if err := retry.Sleep(ctx, pause); err != nil {
				return err
			}
		}
	}
	return nil
}

// get returns a node's response to a dba.
func (c *heapCheck) get(ctx context.Context, n *harness.Node, path string) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, n.URL+path, nil)
	if err != nil {
		return nil, err
	}
	request.Header = c.env.Root(n).Header()
	response, err := c.env.HTTP.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err == nil && response.StatusCode != http.StatusOK {
		err = fmt.Errorf("%s on node %d: %s: %s", path, n.ID, response.Status, body)
	}
	return body, err
}

var coldCacheMetric = regexp.MustCompile(`(?m)^kalamdb_cold_cache_bytes (\S+)$`)

func (c *heapCheck) coldCacheBytes(ctx context.Context, n *harness.Node) (int64, error) {
	metrics, err := c.get(ctx, n, "/metrics")
	match := coldCacheMetric.FindSubmatch(metrics)
	if match == nil {
		return 0, cmp.Or(err, fmt.Errorf("node %d has no metric %s", n.ID, coldCacheMetric))
	}
	bytes, err := strconv.ParseFloat(string(match[1]), 64)
	return int64(bytes), err
}

// measure takes a heap profile, for which the server collects its garbage first.
func (c *heapCheck) measure(ctx context.Context, n *harness.Node) (h heap, err error) {
	data, err := c.get(ctx, n, "/v1/api/profile?kind=heap")
	if err != nil {
		return h, err
	}
	p, err := profile.ParseData(data)
	if err != nil {
		return h, fmt.Errorf("the heap profile of node %d: %w", n.ID, err)
	}
	cold, err := c.coldCacheBytes(ctx, n)
	if err != nil {
		return h, err
	}
	h.other -= min(cold, coldBound)
	inUse, err := p.SampleIndexByName("inuse_space")
	if err != nil {
		return h, err
	}
	h.sites = map[string]int64{}
	for _, sample := range p.Sample {
		if bytes := sample.Value[inUse]; bytes == 0 {
			continue
		} else if site := allocationSite(sample); isStoreCache(site) {
			h.store += bytes
		} else {
			h.other += bytes
			h.sites[site] += bytes
		}
	}
	return h, nil
}

func isStoreCache(site string) bool { return strings.HasPrefix(site, "manual.New ") }

// allocationSite returns the innermost functions of a sample, without their packages' folders.
func allocationSite(sample *profile.Sample) string {
	var names []string
	for _, location := range sample.Location {
		for _, line := range location.Line {
			name, _, _ := strings.Cut(line.Function.Name, "[")
			names = append(names, name[strings.LastIndex(name, "/")+1:])
		}
	}
	return strings.Join(names[:min(len(names), 8)], " < ")
}

// growthSince lists the sites whose memory has grown most.
func (h heap) growthSince(base heap) (list string) {
	growth := func(site string) int64 { return h.sites[site] - base.sites[site] }
	sites := slices.SortedFunc(maps.Keys(h.sites), func(a, b string) int {
		return cmp.Compare(growth(b), growth(a))
	})
	for _, site := range sites[:min(len(sites), 8)] {
		list += fmt.Sprintf("\n%5d MiB  %s", growth(site)>>20, site)
	}
	return list
}
