package guides

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// These fakes stand for the reader's own clients.
var (
	bank      = new(fakeBank)
	smtp      fakeSMTP
	stock     fakeStock
	mirrors   fakeMirrors
	ledger    fakeLedger
	warehouse fakeWarehouse
)

type (
	fakeBank      struct{ charges atomic.Int32 }
	fakeSMTP      struct{}
	fakeStock     struct{}
	fakeMirrors   struct{}
	fakeLedger    struct{}
	fakeWarehouse struct{}
)

var effects struct {
	sync.Mutex
	list []string
}

func record(effect string) error {
	effects.Lock()
	defer effects.Unlock()
	effects.list = append(effects.list, effect)
	return nil
}

// takeEffects returns the effects since its previous call, in order.
func takeEffects() string {
	effects.Lock()
	defer effects.Unlock()
	text := strings.Join(effects.list, "; ")
	effects.list = nil
	return text
}

func (b *fakeBank) Charge(_ context.Context, order Order, _ string) (string, error) {
	b.charges.Add(1)
	return order.ID + "-receipt", record("charge")
}

func (*fakeBank) CancelCharge(context.Context, string) error      { return record("cancel charge") }
func (fakeSMTP) Send(_ context.Context, to, text, _ string) error { return record(to + ": " + text) }
func (fakeStock) Reserve(context.Context, string, string) error   { return record("reserve") }
func (fakeStock) Release(context.Context, string) error           { return record("release") }
func (fakeStock) Ship(context.Context, string, string) error      { return record("ship") }

func (fakeMirrors) Read(_ context.Context, mirror, name string) (string, error) {
	return mirror + "/" + name, nil
}

func (fakeLedger) Insert(_ context.Context, payments []Payment, _ string) error {
	return record(fmt.Sprint("insert ", len(payments)))
}

// Take responds with the HTTP status that the item names.
func (fakeWarehouse) Take(_ context.Context, item, _ string) (int, error) {
	if err := record("take " + item); err != nil {
		return 0, err
	}
	return strconv.Atoi(item)
}

func buildReport(_ context.Context, due time.Time, scope string) error {
	return record(fmt.Sprintf("report %q at %s", scope, due.UTC().Format(time.DateTime)))
}

// switchTraffic fails for the image "unroutable", with an error that is retried.
func switchTraffic(_ context.Context, image string) error {
	if image == "unroutable" {
		return errors.New("the router is down")
	}
	return record("switch to " + image)
}

func setStatus(_ context.Context, id, status string) error { return record(id + ": " + status) }
