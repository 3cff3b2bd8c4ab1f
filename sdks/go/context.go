package holdfast

import "context"

// Context is the context of a handler.
type Context interface{ context.Context }
