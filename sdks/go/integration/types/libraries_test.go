package types

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"math"
	"net/http"
	"net/http/httptest"
	"net/url"
	"reflect"
	"slices"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	otlp "go.opentelemetry.io/proto/otlp/common/v1"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/structpb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	hf "holdfast"
	"holdfast/hftest"
	"holdfast/ingress"
	"holdfast/internal/value"
)

func init() {
	hf.RegisterCodec(protojson.Marshal, protojson.Unmarshal, hf.LenientUnmarshal(protojson.UnmarshalOptions{DiscardUnknown: true}.Unmarshal))
}

// passThrough sends v from a client through a step, state and a call, and back.
func passThrough[T any](t *testing.T, v T) T {
	t.Helper()
	store, echo, state := hf.NewObjectHandler[T, T]("store", "put"), hf.NewHandler[T, T]("values", "echo"), hf.NewState[T]("value")
	server := hftest.Start(t,
		echo.Handle(func(_ hf.Context, v T) (T, error) { return v, nil }),
		store.Handle(func(ctx hf.Context, input T) (T, error) {
			v, err := hf.Run(ctx, "copy", func(context.Context) (T, error) { return input, nil })
			if err != nil {
				return v, err
			}
			if err = state.Set(ctx, v); err != nil {
				return v, err
			}
			if v, err = state.Get(ctx); err != nil {
				return v, err
			}
			return echo.Call(ctx, v)
		}),
	)
	got, err := ingress.Object(server.Client, store, "a").Call(t.Context(), v)
	if err != nil {
		t.Fatal(err)
	}
	return got
}

func TestProtocolBuffersAtAnyDepth(t *testing.T) {
	type report struct {
		ByRegion map[string][]*otlp.KeyValue
		Scope    *otlp.InstrumentationScope
		Unset    *otlp.AnyValue
		Null     *structpb.Value
		Ratio    *wrapperspb.DoubleValue
	}
	messages := func(r report) []proto.Message {
		return []proto.Message{r.ByRegion["eu"][0], r.ByRegion["eu"][1], r.Scope, r.Unset, r.Null, r.Ratio}
	}
	want := report{
		map[string][]*otlp.KeyValue{"eu": {attribute(math.MaxInt64), {Key: "plain"}}},
		&otlp.InstrumentationScope{Attributes: []*otlp.KeyValue{attribute(0)}},
		&otlp.AnyValue{}, structpb.NewNullValue(), wrapperspb.Double(math.Inf(1)),
	}
	if got := passThrough(t, want); !slices.EqualFunc(messages(got), messages(want), proto.Equal) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestNestedMessagesFollowTheRulesForUnknownFields(t *testing.T) {
	count := hf.NewHandler[[]*otlp.KeyValue, int]("values", "count")
	server := hftest.Start(t, count.Handle(func(_ hf.Context, list []*otlp.KeyValue) (int, error) { return len(list), nil }))
	untyped := ingress.Service(server.Client, hf.NewHandler[json.RawMessage, int]("values", "count"))
	if n, err := untyped.Call(t.Context(), []byte(`[{"key":"a","value":{"Value":null}}]`)); n != 1 || err != nil {
		t.Errorf("the plain form gives %d, %v", n, err)
	}
	for _, text := range []string{`[{"key":"a","added":1}]`, `[["$codec",{"key":"a","added":1}]]`} {
		if _, err := untyped.Call(t.Context(), []byte(text)); !errors.Is(err, hf.ErrInputInvalid) {
			t.Errorf("%s at the ingress: %v", text, err)
		}
		if _, err := value.DecodeAs[[]*otlp.KeyValue]([]byte(text), value.Validated); !value.IsUnknownField(err) {
			t.Errorf("%s from a handler: %v", text, err)
		}
		if got, err := value.Decode[[]*otlp.KeyValue]([]byte(text)); err != nil || got[0].Key != "a" {
			t.Errorf("%s as a result: %v, %v", text, got, err)
		}
	}
}

func TestNestedMessageWithInvalidUTF8KeepsItsEncoding(t *testing.T) {
	if data, err := value.Encode([]*wrapperspb.StringValue{{Value: "a\xff"}}); string(data) != "[{\"value\":\"a\ufffd\"}]" {
		t.Errorf("got %s, %v", data, err)
	}
}

func TestEmbeddedMessageWithOneofIsRejected(t *testing.T) {
	type labeled struct {
		*otlp.AnyValue
		Label string
	}
	if data, err := value.Encode([]labeled{{attribute(1).Value, "a"}}); err == nil {
		t.Errorf("the value was stored as %s", data)
	}
}

func TestKubernetesObjectsAndScalarTypes(t *testing.T) {
	type order struct {
		Workload workload
		Invoice  invoice
		Database *url.URL
	}
	want := order{sampleWorkload, sampleInvoice, &url.URL{Scheme: "postgres", User: url.UserPassword("ada", "p@ss"), Host: "db.example"}}
	got := passThrough(t, want)
	gotJSON, _ := json.Marshal(got)
	wantJSON, err := json.Marshal(want)
	if err != nil || string(gotJSON) != string(wantJSON) || !reflect.DeepEqual(got.Database, want.Database) {
		t.Errorf("got %+v, %v; want %+v", got, err, want)
	}
	expectDropped(t, want)
}

func TestOutputOfTheAWSSDK(t *testing.T) {
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `<GetSessionTokenResponse><GetSessionTokenResult><Credentials><AccessKeyId>issued</AccessKeyId>`+
			`<Expiration>2030-01-02T03:04:05Z</Expiration></Credentials></GetSessionTokenResult></GetSessionTokenResponse>`)
	}))
	defer service.Close()
	client := sts.New(sts.Options{
		Region: "eu-west-1", BaseEndpoint: &service.URL, HTTPClient: service.Client(),
		Credentials: aws.CredentialsProviderFunc(func(context.Context) (aws.Credentials, error) {
			return aws.Credentials{AccessKeyID: "fake", SecretAccessKey: "fake"}, nil
		}),
	})
	output, err := client.GetSessionToken(t.Context(), &sts.GetSessionTokenInput{})
	if err != nil {
		t.Fatal(err)
	}
	expectDropped(t, output, "sts.GetSessionTokenOutput.ResultMetadata")
	if got := passThrough(t, output).Credentials; *got.AccessKeyId != "issued" || !got.Expiration.Equal(instant) {
		t.Errorf("got %+v", got)
	}
}

func expectDropped(t *testing.T, v any, want ...string) {
	t.Helper()
	var got []string
	if _, err := value.EncodeReporting(v, func(field string) { got = append(got, field) }); err != nil || !slices.Equal(got, want) {
		t.Errorf("dropped %q, %v; want %q", got, err, want)
	}
}
