// Makes the calls with which Kamaji manages a tenant in etcd, in Kamaji's order. Kamaji keeps that
// code in an internal package, which other modules can't import.
//
// Usage: kamaji create|delete|count NAME. The tenant's user, role and schema are all called NAME.
package main

import (
	"context"
	"crypto/rand"
	"crypto/rsa"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	etcd "go.etcd.io/etcd/client/v3"
)

var ctx = context.Background()

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func hasUser(client *etcd.Client, name string) bool {
	_, err := client.UserGet(ctx, name)
	if errors.Is(err, rpctypes.ErrUserNotFound) {
		return false
	}
	check(err)
	return true
}

func hasRole(client *etcd.Client, name string) bool {
	_, err := client.RoleGet(ctx, name)
	if errors.Is(err, rpctypes.ErrRoleNotFound) {
		return false
	}
	check(err)
	return slices.Contains(must(client.UserGet(ctx, name)).Roles, name)
}

// issue writes NAME.pem and NAME.key: an RSA certificate whose only name is its common name.
func issue(name string) {
	ca := must(tls.LoadX509KeyPair(os.Getenv("CA"), os.Getenv("CA_KEY")))
	key := must(rsa.GenerateKey(rand.Reader, 2048))
	template := x509.Certificate{
		Subject:     pkix.Name{CommonName: name, Organization: []string{"system:masters"}},
		NotBefore:   time.Now(),
		NotAfter:    time.Now().AddDate(10, 0, 0),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}
	signed := must(x509.CreateCertificate(rand.Reader, &template, ca.Leaf, key.Public(), ca.PrivateKey))
	write := func(path, kind string, bytes []byte) {
		check(os.WriteFile(path, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: bytes}), 0o600))
	}
	write(name+".pem", "CERTIFICATE", signed)
	write(name+".key", "RSA PRIVATE KEY", x509.MarshalPKCS1PrivateKey(key))
}

func create(client *etcd.Client, name, prefix string) {
	must(client.AuthStatus(ctx))
	if !hasUser(client, name) {
		must(client.UserAddWithOptions(ctx, name, "unused", &etcd.UserAddOptions{NoPassword: true}))
		issue(name)
		fmt.Println("added the user")
	}
	if !hasRole(client, name) {
		must(client.RoleAdd(ctx, name))
		end, access := etcd.GetPrefixRangeEnd(prefix), etcd.PermissionType(etcd.PermReadWrite)
		must(client.RoleGrantPermission(ctx, name, prefix, end, access))
		must(client.UserGrantRole(ctx, name, name))
		fmt.Println("added the role")
	}
}

func remove(client *etcd.Client, name, prefix string) {
	must(client.AuthStatus(ctx))
	if hasRole(client, name) {
		must(client.RoleDelete(ctx, name))
		fmt.Println("deleted the role")
	}
	must(client.Delete(ctx, prefix, etcd.WithPrefix()))
	if hasUser(client, name) {
		must(client.UserDelete(ctx, name))
		fmt.Println("deleted the user")
	}
}

func main() {
	config := &tls.Config{
		RootCAs:      x509.NewCertPool(),
		Certificates: []tls.Certificate{must(tls.LoadX509KeyPair(os.Getenv("CERT"), os.Getenv("KEY")))},
	}
	config.RootCAs.AppendCertsFromPEM(must(os.ReadFile(os.Getenv("CA"))))
	endpoints := strings.Split(os.Getenv("ENDPOINTS"), ",")
	client := must(etcd.New(etcd.Config{Endpoints: endpoints, TLS: config}))
	name := os.Args[2]
	prefix := "/" + name + "/"
	switch os.Args[1] {
	case "create":
		create(client, name, prefix)
	case "delete":
		remove(client, name, prefix)
	case "count":
		fmt.Println(must(client.Get(ctx, prefix, etcd.WithPrefix(), etcd.WithCountOnly())).Count)
	}
}
