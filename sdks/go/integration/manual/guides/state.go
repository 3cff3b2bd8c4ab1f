package guides

import (
	hf "holdfast"
)

var (
	Add   = hf.NewObjectHandler[int, int]("counter", "add")
	Reset = hf.NewObjectHandler[hf.Void, hf.Void]("counter", "reset")
	Read  = hf.NewSharedHandler[hf.Void, int]("counter", "read")
	count = hf.NewState[int]("count")
)

var counter = []hf.Definition{
	hf.States("counter", count),
	Add.Handle(func(ctx hf.Context, amount int) (int, error) {
		total, err := count.Get(ctx)
		if err != nil {
			return 0, err
		}
		return total + amount, count.Set(ctx, total+amount)
	}),
	Reset.Handle(func(ctx hf.Context, _ hf.Void) (hf.Void, error) { return hf.Void{}, count.Clear(ctx) }),
	Read.Handle(func(ctx hf.Context, _ hf.Void) (int, error) { return count.Get(ctx) }),
}
