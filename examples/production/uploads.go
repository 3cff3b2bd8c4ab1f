package main

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	hf "holdfast"
)

const (
	uploadTime   = time.Hour
	downloadTime = 5 * time.Minute
)

var ErrBadUpload = hf.NewError("upload-invalid").WithStatus(400)

// Uploads holds the source of each image in an S3 bucket.
type Uploads struct {
	Client *s3.Client
	Bucket string
}

func uploadKey(image string) *string { return aws.String("uploads/" + image) }

// SignedURL returns a URL that accepts the source with a PUT request.
func (u Uploads) SignedURL(ctx context.Context, image string) (string, error) {
	signer := s3.NewPresignClient(u.Client, s3.WithPresignExpires(uploadTime))
	request, err := signer.PresignPutObject(ctx, &s3.PutObjectInput{Bucket: &u.Bucket, Key: uploadKey(image)})
	if err != nil {
		return "", err
	}
	return request.URL, nil
}

// Verify downloads the source, and returns its size. Only a missing or different file is a terminal error.
func (u Uploads) Verify(ctx context.Context, image, checksum string) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, downloadTime)
	defer cancel()
	object, err := u.Client.GetObject(ctx, &s3.GetObjectInput{Bucket: &u.Bucket, Key: uploadKey(image)})
	if missing := new(types.NoSuchKey); errors.As(err, &missing) {
		return 0, fmt.Errorf("nothing was uploaded for %s: %w", image, ErrBadUpload)
	}
	if err != nil {
		return 0, err
	}
	defer object.Body.Close()
	hash := sha256.New()
	size, err := io.Copy(hash, object.Body)
	if err != nil {
		return 0, err
	}
	if !strings.EqualFold(hex.EncodeToString(hash.Sum(nil)), checksum) {
		return 0, fmt.Errorf("the upload for %s has another SHA-256: %w", image, ErrBadUpload)
	}
	return size, nil
}
