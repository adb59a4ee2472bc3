//! Forges the packets with which a firewall resets a TCP connection (RFC 9293, RFC 5961).

const TCP: u8 = 6;
const RST: u8 = 0x04;
const ACK: u8 = 0x10;

/// For an IPv4 packet of an open connection: a reset for its receiver, and one for its sender.
pub fn both_ways(packet: &[u8]) -> Option<[[u8; 40]; 2]> {
    let ip = packet.get(..20)?;
    let tcp = packet.get(usize::from(ip[0] & 0x0f) * 4..)?.get(..20)?;
    if ip[9] != TCP || tcp[13] & (ACK | RST) != ACK {
        return None;
    }
    let (sender, receiver) = ((&ip[12..16], &tcp[0..2]), (&ip[16..20], &tcp[2..4]));
    // An end accepts a reset only with the sequence number that it expects next.
    Some([reset(sender, receiver, &tcp[4..8]), reset(receiver, sender, &tcp[8..12])])
}

/// `from` and `to` are an address and a port.
fn reset(from: (&[u8], &[u8]), to: (&[u8], &[u8]), sequence: &[u8]) -> [u8; 40] {
    let mut ip = [&[0x45, 0, 0, 40, 0, 0, 0, 0, 64, TCP, 0, 0], from.0, to.0].concat();
    let mut tcp = [from.1, to.1, sequence, &[0, 0, 0, 0, 0x50, RST, 0, 0, 0, 0, 0, 0]].concat();
    let sums = (checksum(&ip), checksum(&[from.0, to.0, &[0, TCP, 0, 20], &tcp].concat()));
    ip[10..12].copy_from_slice(&sums.0);
    tcp[16..18].copy_from_slice(&sums.1);
    [ip, tcp].concat().try_into().expect("two headers of 20 bytes")
}

/// The checksum of RFC 1071, over an even number of bytes.
fn checksum(bytes: &[u8]) -> [u8; 2] {
    let mut sum: u32 = bytes.chunks(2).map(|pair| u32::from(u16::from_be_bytes([pair[0], pair[1]]))).sum();
    while sum > 0xffff {
        sum = (sum & 0xffff) + (sum >> 16);
    }
    (!(sum as u16)).to_be_bytes()
}
