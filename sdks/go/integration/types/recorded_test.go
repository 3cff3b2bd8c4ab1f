// Package types tests the SDK with the types of widely used libraries. It is a separate module because they are large.
package types

import (
	"bytes"
	"encoding/json"
	"io"
	"net/url"
	"os"
	"reflect"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/shopspring/decimal"
	otlp "go.opentelemetry.io/proto/otlp/common/v1"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/typepb"
	"google.golang.org/protobuf/types/known/wrapperspb"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/intstr"

	"holdfast/internal/schema"
	"holdfast/internal/value"
)

type workload struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Limits            map[string]resource.Quantity `json:"limits"`
	Ports             []intstr.IntOrString         `json:"ports"`
	Template          *unstructured.Unstructured   `json:"template"`
}

type invoice struct {
	ID      uuid.UUID
	Amounts map[uuid.UUID]decimal.Decimal
	Tip     decimal.NullDecimal
	Number  int64 `json:",string"`
	Issued  *timestamppb.Timestamp
	Term    *durationpb.Duration `json:",omitempty"`
}

var (
	instant        = time.Date(2030, 1, 2, 3, 4, 5, 0, time.UTC)
	id             = uuid.MustParse("7d9f2c1e-5b3a-4c8d-9e6f-0a1b2c3d4e5f")
	sampleWorkload = workload{
		TypeMeta:   metav1.TypeMeta{APIVersion: "example.com/v1", Kind: "Workload"},
		ObjectMeta: metav1.ObjectMeta{Name: "shop", CreationTimestamp: metav1.NewTime(instant)},
		Limits:     map[string]resource.Quantity{"cpu": resource.MustParse("250m"), "memory": resource.MustParse("2Gi")},
		Ports:      []intstr.IntOrString{intstr.FromInt32(80), intstr.FromString("https")},
		Template:   &unstructured.Unstructured{Object: map[string]any{"kind": "Pod", "serial": int64(1e18)}},
	}
	sampleInvoice = invoice{
		ID: id, Number: 7, Issued: timestamppb.New(instant),
		Amounts: map[uuid.UUID]decimal.Decimal{id: decimal.RequireFromString("12345678901234567890.01")},
	}
)

func attribute(n int64) *otlp.KeyValue {
	return &otlp.KeyValue{Key: "replicas", Value: &otlp.AnyValue{Value: &otlp.AnyValue_IntValue{IntValue: n}}}
}

type sample struct {
	value  any
	decode func([]byte) (any, error)
}

func sampleOf[T any](v T) sample {
	return sample{v, func(data []byte) (any, error) { return value.DecodeStrict[T](data) }}
}

var samples = map[string]sample{
	"kubernetes":        sampleOf(sampleWorkload),
	"empty kubernetes":  sampleOf(workload{}),
	"invoice":           sampleOf(sampleInvoice),
	"whole message":     sampleOf(attribute(3)),
	"nested message":    sampleOf([]*typepb.Field{{Kind: typepb.Field_TYPE_BOOL, JsonName: "<a>"}, {}, nil}),
	"large integer":     sampleOf(map[int]*wrapperspb.Int64Value{1: wrapperspb.Int64(1e18)}),
	"large float":       sampleOf([]*wrapperspb.DoubleValue{wrapperspb.Double(1e20)}),
	"own JSON methods":  sampleOf([]*structpb.Value{structpb.NewStringValue("a"), structpb.NewNumberValue(1e20)}),
	"rejected by codec": sampleOf([]*anypb.Any{{TypeUrl: "example.com/Unregistered", Value: []byte{8, 1}}}),
	"inside any":        sampleOf([]any{&otlp.AnyValue{}}),
}

type download struct {
	Source *url.URL
	Body   io.Reader
}

// These values have forms that release 0.5 could not write.
var samplesSince060 = map[string]sample{
	"wrapped message":   sampleOf([]*otlp.KeyValue{attribute(1e18), {Key: "plain"}}),
	"wrapped in a map":  sampleOf(map[string]*otlp.AnyValue{"eu": attribute(0).Value}),
	"URL and interface": sampleOf(download{Source: &url.URL{Scheme: "https", User: url.UserPassword("ada", "p@ss"), Host: "files.example"}}),
}

// Each release wrote its file from the samples, with the same codec. Never regenerate a file with a later release.
func TestValuesKeepTheirRecordedEncoding(t *testing.T) {
	expectRecorded(t, "testdata/release-0.5.json", samples)
	expectRecorded(t, "testdata/release-0.6.0.json", samplesSince060)
}

func expectRecorded(t *testing.T, path string, samples map[string]sample) {
	var recorded map[string]struct{ Value, Schema string }
	file, err := os.ReadFile(path)
	if err != nil || json.Unmarshal(file, &recorded) != nil {
		t.Fatalf("cannot read the recorded values: %v", err)
	}
	for name, sample := range samples {
		want := []byte(recorded[name].Value)
		decoded, err := sample.decode(want)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		for _, v := range []any{sample.value, decoded} {
			if got, err := value.Encode(v); err != nil || !bytes.Equal(got, want) {
				t.Errorf("%s: got %s, %v; want %s", name, got, err, want)
			}
		}
		if s, _ := value.Schema(reflect.TypeOf(sample.value)); string(s.Render(schema.Fingerprint)) != recorded[name].Schema {
			t.Errorf("%s: the fingerprint has changed to that of %s", name, s.Render(schema.Fingerprint))
		}
	}
}
