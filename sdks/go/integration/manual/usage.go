package manual

import hf "holdfast"

var (
	Add = hf.NewObjectHandler[int64, int64]("Usage", "Add")
	Due = hf.NewSharedHandler[hf.Void, int64]("Usage", "Due")
	due = hf.NewState[int64]("due")
)

func Usage() []hf.Definition {
	return []hf.Definition{
		Add.Handle(func(ctx hf.Context, cents int64) (int64, error) {
			total, err := due.Get(ctx)
			if err != nil {
				return 0, err
			}
			return total + cents, due.Set(ctx, total+cents)
		}),
		Due.Handle(func(ctx hf.Context, _ hf.Void) (int64, error) { return due.Get(ctx) }),
	}
}
