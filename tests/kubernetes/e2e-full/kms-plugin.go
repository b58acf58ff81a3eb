// A key service behind the server that Kubernetes provides for KMS v2 plugins. Its key is in memory.
package main

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"log"
	"os"
	"time"

	"k8s.io/kms/pkg/service"
)

const keyID, annotation = "first", "salt.kvcluster.test"

type plugin struct{ cipher.AEAD }

// The client must pass the key ID and the annotation back, or decryption fails.
func (p plugin) Encrypt(_ context.Context, _ string, data []byte) (*service.EncryptResponse, error) {
	salt := rand.Text()
	return &service.EncryptResponse{
		Ciphertext:  p.Seal(nil, nil, data, []byte(keyID+salt)),
		KeyID:       keyID,
		Annotations: map[string][]byte{annotation: []byte(salt)},
	}, nil
}

func (p plugin) Decrypt(_ context.Context, _ string, r *service.DecryptRequest) ([]byte, error) {
	return p.Open(nil, nil, r.Ciphertext, append([]byte(r.KeyID), r.Annotations[annotation]...))
}

func (plugin) Status(context.Context) (*service.StatusResponse, error) {
	return &service.StatusResponse{Version: "v2", Healthz: "ok", KeyID: keyID}, nil
}

func main() {
	block, err := aes.NewCipher([]byte(rand.Text()[:16]))
	if err != nil {
		log.Fatal(err)
	}
	aead, err := cipher.NewGCMWithRandomNonce(block)
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(service.NewGRPCService(os.Args[1], time.Minute, plugin{aead}).ListenAndServe())
}
