package ingress

import "time"

// ProbeInterval lets a test probe sooner. It does not change the timeout of a probe.
func ProbeInterval(d time.Duration) ClientOption { return func(c *Client) { c.probeInterval = d } }
