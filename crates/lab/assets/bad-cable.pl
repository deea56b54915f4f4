#!/usr/bin/perl
# A bad cable: carries frames between a host's port and its bridge, and loses, doubles and delays some of them.
#
#   bad-cable READY PORT BRIDGE-SIDE LOSS,DOUBLE,DELAY,JITTER,MTU LOSS,DOUBLE,DELAY,JITTER,MTU
#
# For what the host sends and for what it gets: rates in percent, a constant and the longest random delay in ms, and the
# largest packet in bytes, or 0. Frames with different delays
# overtake each other. The kernel's netem would do for it, but many kernels are built without; and a cable that is bad in
# one direction only is the same thing here. READY is made when frames are carried.
use strict;
use warnings;
use Time::HiRes qw(time);

use constant {
	AF_PACKET => 17, SOCK_RAW => 3, ETH_P_ALL => 3, SOL_PACKET => 263, PACKET_VNET_HDR => 15, PACKET_OUTGOING => 4,
	SIOCGIFINDEX => 0x8933, MSG_DONTWAIT => 0x40, FRAME_MAX => 70_000, LOOK_S => 0.1,
	SOL_SOCKET => 1, SO_RCVBUFFORCE => 33, BUFFER_BYTES => 8 << 20, VNET_BYTES => 10, ETHERNET_BYTES => 14,
};

my ($ready, $port, $inner, @rates) = @ARGV;
my @ends = map { { name => $_, index => 0 } } $port, $inner;
my @worn = map {
	my ($loss, $double, $delay, $jitter, $mtu) = split /,/;
	+{ loss => $loss, double => $double, delay => $delay / 1000, jitter => $jitter / 1000, mtu => $mtu }
} @rates;

# The size of the largest IP packet that a frame stands for. A large frame of TCP stands for several.
sub packet_bytes {
	my ($frame) = @_;
	my (undef, $is_large, undef, $segment, $tcp_at) = unpack('C C S S S', $frame);
	return length($frame) - VNET_BYTES - ETHERNET_BYTES if !$is_large;
	my $tcp_header = (ord(substr($frame, VNET_BYTES + $tcp_at + 12, 1)) >> 4) * 4;
	return $tcp_at - ETHERNET_BYTES + $tcp_header + $segment;
}

sub index_of {
	my ($socket, $name) = @_;
	my $request = pack('a16 i x20', $name, 0);
	return ioctl($socket, SIOCGIFINDEX, $request) ? (unpack('a16 i', $request))[1] : 0;
}

# A host that boots gets another port of the same name.
sub attach {
	my ($end) = @_;
	my $index = $end->{socket} ? index_of($end->{socket}, $end->{name}) : 0;
	return if $index && $index == $end->{index};
	# Without a protocol it hears nothing until it is bound.
	socket(my $socket, AF_PACKET, SOCK_RAW, 0) or die "no packet socket: $!\n";
	# Frames come as the sender's kernel left them: large ones not yet cut, checksums not yet filled in.
	setsockopt($socket, SOL_PACKET, PACKET_VNET_HDR, pack('i', 1)) or die "no header: $!\n";
	# The default buffer holds only three large frames, and a burst would be lost.
	setsockopt($socket, SOL_SOCKET, SO_RCVBUFFORCE, pack('i', BUFFER_BYTES)) or die "no buffer: $!\n";
	$end->{index} = index_of($socket, $end->{name});
	$end->{socket} = $socket;
	return if !$end->{index};
	bind($socket, pack('S n i S C C a8', AF_PACKET, ETH_P_ALL, $end->{index}, 0, 0, 0, '')) or $end->{index} = 0;
}

my @waiting;
my $looked = 0;
while (1) {
	if (time - $looked >= LOOK_S) {
		attach($_) for @ends;
		$looked = time;
		if ($ready && $ends[0]{index} && $ends[1]{index}) {
			open(my $made, '>', $ready) or die "cannot make $ready: $!\n";
			$ready = '';
		}
	}
	my $heard = '';
	vec($heard, fileno $_->{socket}, 1) = 1 for @ends;
	my $patience = @waiting ? $waiting[0][0] - time : LOOK_S;
	$patience = $patience < 0 ? 0 : $patience > LOOK_S ? LOOK_S : $patience;
	select($heard, undef, undef, $patience);
	for my $from (0, 1) {
		while (defined(my $sender = recv($ends[$from]{socket}, my $frame, FRAME_MAX, MSG_DONTWAIT))) {
			last if !length $frame;
			next if (unpack('S n i S C', $sender))[4] == PACKET_OUTGOING;
			my $worn = $worn[$from];
			next if rand(100) < $worn->{loss} || $worn->{mtu} && packet_bytes($frame) > $worn->{mtu};
			my $copies = rand(100) < $worn->{double} ? 2 : 1;
			# rand(0) would be rand(1).
			push @waiting, [time + $worn->{delay} + rand(1) * $worn->{jitter}, 1 - $from, $frame] for 1 .. $copies;
		}
	}
	@waiting = sort { $a->[0] <=> $b->[0] } @waiting;
	while (@waiting && $waiting[0][0] <= time) {
		my (undef, $to, $frame) = @{ shift @waiting };
		# What cannot be sent is lost: the host may be off.
		send($ends[$to]{socket}, $frame, MSG_DONTWAIT) if $ends[$to]{index};
	}
}
