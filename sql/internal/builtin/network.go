package builtin

import (
	"net/netip"
	"strconv"
	"strings"

	"github.com/kalamdb/kalamdb-go/commons/value"
	"github.com/kalamdb/kalamdb-go/sql/internal/mysqlfunc"
)

// addresses are the functions on IP addresses.
var addresses = []mysqlfunc.Function{
	total("inet_aton", 1, 1, value.Uint32, inetAton),
	total("inet6_aton", 1, 1, value.Bytes, func(a []value.Value) value.Value {
		if address := parseAddress(a[0]); address.IsValid() {
			return value.NewString(value.Bytes, string(address.AsSlice()))
		}
		return value.NullValue
	}),
	total("inet6_ntoa", 1, 1, value.Text, inet6Ntoa),
	total("is_ipv4", 1, 1, value.Bool, func(a []value.Value) value.Value {
		return value.NewBool(parseAddress(a[0]).Is4())
	}),
	total("is_ipv6", 1, 1, value.Bool, func(a []value.Value) value.Value {
		return value.NewBool(parseAddress(a[0]).Is6())
	}),
	total("is_ipv4_compat", 1, 1, value.Bool, func(a []value.Value) value.Value {
		address := unpackAddress(a[0])
		reserved := address.IsUnspecified() || address.IsLoopback()
		return value.NewBool(isCompatible(address) && !reserved)
	}),
	total("is_ipv4_mapped", 1, 1, value.Bool, func(a []value.Value) value.Value {
		return value.NewBool(unpackAddress(a[0]).Is4In6())
	}),
}

// parseAddress reads an address from text. It returns the zero Addr if there is none.
func parseAddress(v value.Value) netip.Addr {
	address, err := netip.ParseAddr(mysqlfunc.Text(v))
	if err != nil || address.Zone() != "" {
		return netip.Addr{}
	}
	return address
}

// unpackAddress reads an address from 4 or 16 bytes. It returns the zero Addr if there is none.
func unpackAddress(v value.Value) netip.Addr {
	if v.Kind() == value.Bytes {
		if address, ok := netip.AddrFromSlice([]byte(v.Str())); ok {
			return address
		}
	}
	return netip.Addr{}
}

// isCompatible reports whether address is an IPv6 address whose first 12 bytes are zero.
func isCompatible(address netip.Addr) bool {
	return netip.PrefixFrom(netip.IPv6Unspecified(), 96).Contains(address)
}

// inetAton also accepts MySQL's short forms, in which the last number is always the last byte:
// 127.1 is 127.0.0.1.
func inetAton(a []value.Value) value.Value {
	var address uint64
	parts := strings.SplitN(mysqlfunc.Text(a[0]), ".", 4)
	for i, part := range parts {
		n, err := strconv.ParseUint(part, 10, 8)
		if err != nil {
			return value.NullValue
		}
		if i < len(parts)-1 {
			n <<= 24 - 8*i
		}
		address |= n
	}
	return value.NewUint(value.Uint32, address)
}

func inet6Ntoa(a []value.Value) value.Value {
	address := unpackAddress(a[0])
	if !address.IsValid() {
		return value.NullValue
	}
	if b := address.As16(); isCompatible(address) && b[12]|b[13] != 0 {
		return value.NewText("::" + netip.AddrFrom4([4]byte(b[12:])).String())
	}
	return value.NewText(address.String())
}
